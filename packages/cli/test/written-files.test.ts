// The commands that write secrets, or files that a server depends on: each file is durable when the command reports success, a
// secret is private from its creation, and no failed call goes unnoticed.

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { parseMembershipText } from '@tskeeper/server/internal/tools'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { FakeEnvironment } from '../../../tests/support/fake-environment.ts'
import { WatchedFiles } from '../../../tests/support/watched-files.ts'
import { makeWorkDirectory } from '../src/backup/work-directory.ts'
import { planNewMember, writeMemberFolder } from '../src/member/new-member.ts'
import { readOrCreatePassword, writePodConfig } from '../src/pod/pod-files.ts'
import { readPodSettings } from '../src/pod/pod-settings.ts'
import { runCommand } from '../src/run-command.ts'
import { writeExport } from '../src/shell/subtree/export-file.ts'

let directory = ''
const at = (name: string): string => join(directory, name)

async function run(words: readonly string[], variables: Readonly<Record<string, string>> = {}): Promise<void> {
  const environment = new FakeEnvironment(variables, directory)
  if ((await runCommand(words, environment)) !== 0) throw new Error(environment.stderr)
}

function runContainer(variables: Readonly<Record<string, string>>): Promise<void> {
  return run(['container'], { ZOO_CONF_DIR: at('conf'), ZOO_DATA_DIR: at('data'), ZOO_DATA_LOG_DIR: at('data'), ...variables })
}

interface Writer {
  readonly write: () => unknown
  /** The final modes of the files with secrets. */
  readonly secrets: Readonly<Record<string, number>>
}

const WRITERS: Readonly<Record<string, Writer>> = {
  init: {
    write: () => run(['init', 'new/zk', '--members', 'zk1']),
    secrets: { 'new/zk/admin.env': 0o600, 'new/zk/console-password': 0o600, 'new/zk/server-1/zoo.cfg': 0o600 },
  },
  'member add': {
    write() {
      const wish = { id: 2, address: 'zk2', role: 'participant', folder: at('member'), dataDir: undefined } as const
      const membership = parseMembershipText('server.1=zk1:2888:3888;2181', true)
      writeMemberFolder(planNewMember(wish, membership, new Map([['dataDir', '/nowhere']])))
    },
    secrets: { 'member/zoo.cfg': 0o600 },
  },
  'server init': { write: () => run(['server', 'init', '--force', '--myid', '3', '--configfile', at('zoo.cfg')]), secrets: {} },
  'the official image': {
    write: () => runContainer({ ZOO_CFG_EXTRA: 'console.password=x' }),
    secrets: { 'conf/zoo.cfg': 0o600 },
  },
  "Bitnami's image": {
    write: () => runContainer({ ZOO_ENABLE_AUTH: 'yes', ZOO_SERVER_USERS: 'u', ZOO_SERVER_PASSWORDS: 'p' }),
    secrets: { 'conf/zoo.cfg': 0o640, 'conf/zoo_jaas.conf': 0o640 },
  },
  'a pod': {
    write() {
      const names = {
        POD_NAME: 'zk-0',
        POD_NAMESPACE: 'n',
        TSKEEPER_POD_CLAIM: 'data',
        TSKEEPER_POD_DOMAIN: 'd',
        KUBERNETES_SERVICE_HOST: '127.0.0.1',
      }
      const paths = { ZOO_DATA_DIR: directory, TSKEEPER_SETTINGS: at('zoo.cfg'), TSKEEPER_PASSWORD_FILE: at('none') }
      const pod = readPodSettings({ variables: { ...names, ...paths } })
      writePodConfig(pod, 'members', readOrCreatePassword(pod))
    },
    secrets: { 'conf/password': 0o600, 'conf/zoo.cfg': 0o600 },
  },
  export: {
    write: () =>
      writeExport(
        at('tree'),
        Readable.from([{ path: '/', data: null, kind: 'persistent', acl: null, counter: null }]),
        () => undefined,
      ),
    secrets: { tree: 0o600 },
  },
}

function prepare(): void {
  rmSync(directory, { recursive: true })
  for (const name of ['conf', 'data/version-2']) mkdirSync(at(name), { recursive: true })
  writeFileSync(at('zoo.cfg'), `dataDir=${at('data')}\n`)
}

/** Random passwords have a fixed length, so the lengths repeat. */
function lengths(): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort()
  return names.filter((name) => statSync(at(name)).isFile()).map((name) => `${name}: ${readFileSync(at(name)).length}`)
}

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'tskeeper-written-'))
  prepare()
})

afterEach(() => rmSync(directory, { recursive: true }))

describe.runIf(process.platform !== 'win32').each(Object.entries(WRITERS))('%s', (_name, { write, secrets }) => {
  test('leaves durable files, and private ones for secrets', async () => {
    using files = new WatchedFiles(directory)
    await write()
    expect([files.unsynced(), files.renamedEarly]).toEqual([[], []])
    for (const [name, mode] of Object.entries(secrets)) {
      const first = [...files.firstModes].find(([each]) => each.replace(/\.(tmp|unfinished|incomplete)\b/, '') === name)
      expect([name, first?.[1], statSync(at(name)).mode & 0o777]).toEqual([name, 0o600, mode])
    }
  })

  test('writes whole files in spite of short writes', async () => {
    await write()
    const expected = lengths()
    prepare()
    using files = new WatchedFiles(directory)
    files.bytesMax = 1
    await write()
    expect(lengths()).toEqual(expected)
  })

  test.each(['write', 'sync'] as const)('fails if any %s fails', async (operation) => {
    let calls: string[]
    {
      using files = new WatchedFiles(directory)
      await write()
      calls = files.calls.filter((call) => call.startsWith(operation))
    }
    expect(calls).not.toEqual([])
    for (const [index, call] of calls.entries()) {
      // A lock works without the description of its holder.
      if (call.endsWith('lock')) continue
      prepare()
      using files = new WatchedFiles(directory)
      files.fail(operation, 'EIO', index)
      await expect((async () => write())(), call).rejects.toThrow('EIO')
    }
  })
})

test.runIf(process.platform !== 'win32')('init accepts a parent directory that it cannot open', async () => {
  using files = new WatchedFiles(directory)
  files.fail('open', 'EACCES')
  await run(['init', 'zk', '--members', 'zk1'])
  expect(files.unsynced()).toEqual(['.'])
})

test.runIf(process.platform !== 'win32')('only the owner can enter the directory for copies of a backup', () => {
  using work = makeWorkDirectory('backup')
  expect(statSync(work.path).mode & 0o777).toBe(0o700)
})

test("a new member's folder is reused only if its settings are the same", () => {
  const wish = { id: 2, address: 'zk2', role: 'participant', folder: at('member'), dataDir: undefined } as const
  const membership = parseMembershipText('server.1=zk1:2888:3888;2181', true)
  const plan = (flags: object) => planNewMember(wish, membership, new Map(Object.entries({ dataDir: '/nowhere', ...flags })))
  writeMemberFolder(plan({}))

  expect(() => writeMemberFolder(plan({}))).not.toThrow()
  expect(() => writeMemberFolder(plan({ snapCount: '5' }))).toThrow('differs in snapCount')
  expect(() => writeMemberFolder(plan({ sslQuorum: 'true' }))).toThrow('differs in sslQuorum')
})
