// Runs three servers on one host with the configuration files of old tutorials. Those files have fixed ports and directories in
// /tmp, so the test uses an isolated host.

import { mkdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { ContainerNetwork } from './container-network.ts'
import { CleanMachine, released } from './released.ts'

const configOf = (id: number): string => `tickTime=2000
initLimit=10
syncLimit=5
dataDir=/tmp/zk${id}/data
clientPort=${2181 + id}
dataLogDir=/tmp/zk${id}/logs

server.1=localhost:2287:3387
server.2=localhost:2288:3388
server.3=localhost:2289:3389
`

const IDS = [1, 2, 3] as const

test('the three unchanged files from the tutorials start an ensemble on one host', async () => {
  using machine = new CleanMachine()
  // This directory is mounted as /tmp on the isolated host.
  const tmp = join(machine.home, 'tmp')
  mkdirSync(tmp)
  const archive = released(/^tskeeper-[\d.]+\.tar\.gz$/)
  await machine.must('tar', '-xzf', archive, '-C', tmp)
  const installation = basename(archive, '.tar.gz')
  for (const id of IDS) {
    writeFileSync(join(tmp, installation, 'conf', `zoo${id}.cfg`), configOf(id))
    for (const directory of ['data', 'logs']) mkdirSync(join(tmp, `zk${id}`, directory), { recursive: true })
    writeFileSync(join(tmp, `zk${id}`, 'data', 'myid'), `${id}\n`)
  }

  await using network = new ContainerNetwork(machine.home)
  network.join('host')
  const environment = { ...machine.environment, PATH: `${dirname(process.execPath)}:/usr/bin:/bin` }
  const run = (...words: string[]) => {
    const inPlace = ['sh', '-c', `mount --bind "$0" /tmp && cd /tmp/${installation} && exec "$@"`, tmp, ...words]
    return network.run('host', inPlace, environment)
  }
  try {
    for (const id of IDS) {
      const { exitCode, output } = await run('bin/zkServer.sh', 'start', `./conf/zoo${id}.cfg`)
      expect([exitCode, output]).toEqual([0, expect.stringContaining('Starting zookeeper ... STARTED\n')])
    }
    const modes: string[] = []
    for (const id of IDS) {
      for (;;) {
        const { exitCode, output } = await run('bin/zkServer.sh', 'status', `./conf/zoo${id}.cfg`)
        if (exitCode !== 0) continue
        modes.push(output.trimEnd().split('\n').at(-1) ?? '')
        break
      }
    }
    expect(modes.toSorted()).toEqual(['Mode: follower', 'Mode: follower', 'Mode: leader'])
    expect((await run('bin/zkCli.sh', '-server', '127.0.0.1:2182', 'create', '/zk_test', 'my_data')).exitCode).toBe(0)
    await run('bin/zkCli.sh', '-server', '127.0.0.1:2184', 'sync', '/')
    expect((await run('bin/zkCli.sh', '-server', '127.0.0.1:2184', 'ls', '/')).output).toContain('[zk_test, zookeeper]\n')
  } finally {
    for (const id of IDS) await run('bin/zkServer.sh', 'stop', `./conf/zoo${id}.cfg`)
  }
})
