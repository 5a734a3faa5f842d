// Starts real servers from the files of `tskeeper init`, with the command of the systemd unit.

import { cpSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseEnv } from 'node:util'
import { connect } from '@tskeeper/client'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { runCommand } from '../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../packages/cli/test/fake-environment.ts'
import {
  createServerDirectory,
  freePort,
  freePortPair,
  launchServer,
  removeServerDirectory,
  type ServerProcess,
} from '../support/server-process.ts'

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 })

const directory = createServerDirectory('init')
const ports: number[] = []
let servers: ServerProcess[] = []
let variables: Record<string, string | undefined> = {}

async function run(login: typeof variables, ...words: string[]): Promise<{ code: number; text: string }> {
  const environment = new FakeEnvironment(login, directory)
  const code = await runCommand(words, environment)
  return { code, text: environment.stdout + environment.stderr }
}

function launch(index: number): Promise<ServerProcess> {
  const folder = join(directory, `server-${index + 1}`)
  return launchServer({ target: 'ours', directory: folder, port: ports[index] ?? 0, keepsConfig: true })
}

beforeAll(async () => {
  const members: string[] = []
  while (ports.length < 3) {
    const port = await freePortPair()
    ports.push(port)
    members.push(`127.0.0.1:${port}:${await freePort()}:${await freePort()}:${port + 1}`)
  }
  expect((await run({}, 'init', '.', '--members', members.join(','))).code).toBe(0)
  variables = parseEnv(readFileSync(join(directory, 'admin.env'), 'utf8'))
  cpSync(join(directory, 'server-3'), join(directory, 'kept'), { recursive: true })
  // The operator forgets the snapshot of server 1. Its root must be closed all the same.
  rmSync(join(directory, 'server-1/data/version-2'), { recursive: true })
  servers = await Promise.all([0, 1, 2].map(launch))
  await Promise.all(servers.map((server) => server.whenServing(90_000)))
})

afterAll(async () => {
  await Promise.all(servers.map((server) => server.kill()))
  removeServerDirectory(directory)
})

test('doctor finds no problem in the configuration or its security', async () => {
  const { text } = await run({}, 'doctor', '--config', 'server-1/zoo.cfg', '--security', '--json')
  const { findings, passed } = JSON.parse(text) as { findings: Record<string, string>[]; passed: string[] }
  // The user, the temporary directory and the machine's load are not the choice of `init`.
  const problems = findings.filter(
    ({ check = '', severity, problem = '' }) =>
      severity !== 'note' && /^(security|config|members|limits)/.test(check) && !/runs as root|below \/tmp/.test(problem),
  )
  expect(problems).toEqual([])
  expect(passed).toEqual(expect.arrayContaining(['security: root', 'security: quotas', 'security: members checked']))
})

test('only the super user can take a backup or move the leader', async () => {
  const admin = `127.0.0.1:${(ports[0] ?? 0) + 1}`
  const backUp = async (authorization: string): Promise<number> => {
    const response = await fetch(`http://${admin}/commands/snapshot`, { headers: { authorization } })
    await response.arrayBuffer()
    return response.status
  }
  expect([await backUp('ip'), await backUp(variables['TSKEEPER_AUTH'] ?? '')]).toEqual([403, 200])
  expect((await run({}, 'move-leader', '1', '--admin', admin)).code).toBe(1)
  expect(await run(variables, 'move-leader', '1', '--admin', admin)).toMatchObject({ code: 0 })
})

test.each([
  ['the same files', 'data'],
  ['its myid alone', 'data/myid'],
])('a member that is replaced with %s gets the data and the ACLs', async (name, kept) => {
  const auth = [{ scheme: 'digest', auth: variables['TSKEEPER_AUTH']?.split(' ')[1] ?? '' }]
  await using writer = await connect(`127.0.0.1:${ports[0]}`, { auth })
  await writer.create(`/${name}`, 'kept')
  await servers[2]?.stop()
  rmSync(join(directory, 'server-3'), { recursive: true })
  for (const path of ['zoo.cfg', kept])
    cpSync(join(directory, 'kept', path), join(directory, 'server-3', path), { recursive: true })
  servers[2] = await launch(2)
  await servers[2].whenServing(90_000)
  await using reader = await connect(`127.0.0.1:${ports[2]}`)
  expect(await reader.exists(`/${name}`)).toMatchObject({ dataLength: 4 })
  expect((await reader.getAcl('/')).acl).toEqual([{ scheme: 'world', id: 'anyone', perms: 1 }])
})
