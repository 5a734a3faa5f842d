// Checks the unit files with systemd's tools, and the server's readiness notification.

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { freePort } from '../../support/server-process.ts'

const REPOSITORY = fileURLToPath(new URL('../../..', import.meta.url))
const UNITS = ['tskeeper.service', 'tskeeper@.service']

/** Prints the datagrams received on a socket. systemd-notify waits until the descriptor that it passes is closed. */
const LISTENER = `
import os, socket, sys
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.bind(sys.argv[1])
print('listening', flush=True)
while True:
    message, descriptors, _, _ = socket.recv_fds(listener, 4096, 4)
    for descriptor in descriptors: os.close(descriptor)
    print(message.decode(), flush=True)
`

test('systemd accepts the units, and rates their exposure as low', () => {
  const folder = mkdtempSync(join(tmpdir(), 'tskeeper-units-'))
  try {
    const paths = [...UNITS, 'tskeeper-backup.service', 'tskeeper-backup.timer'].map((name) => {
      const text = readFileSync(join(REPOSITORY, 'conf', 'systemd', name), 'utf8')
      const path = join(folder, name)
      // Point the units at the checkout, because the package is not installed.
      writeFileSync(path, text.replaceAll('/opt/tskeeper/', REPOSITORY))
      return path
    })
    // `systemd-analyze verify` prints nothing for valid units.
    expect(execFileSync('systemd-analyze', ['verify', '--man=no', ...paths], { encoding: 'utf8', stdio: 'pipe' })).toBe('')
    // Fails if the exposure is above 2.5 of 10.
    for (const name of ['tskeeper.service', 'tskeeper-backup.service']) {
      const security = ['security', '--offline=true', '--threshold=25', '--no-pager', join(folder, name)]
      expect(execFileSync('systemd-analyze', security, { encoding: 'utf8' })).toContain('Overall exposure level')
    }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

test("systemd accepts the migration guide's override", () => {
  const folder = mkdtempSync(join(tmpdir(), 'tskeeper-override-'))
  try {
    const page = readFileSync(join(REPOSITORY, 'docs/operating/migration.md'), 'utf8')
    const override = /^```ini\n([^`]+)/m.exec(page)?.[1] ?? ''
    expect(override).toContain('[Service]')
    const unit = join(folder, 'tskeeper.service')
    const text = readFileSync(join(REPOSITORY, 'conf/systemd/tskeeper.service'), 'utf8')
    writeFileSync(unit, text.replaceAll('/opt/tskeeper/', REPOSITORY))
    mkdirSync(`${unit}.d`)
    const verify = (lines: string): unknown => {
      writeFileSync(join(`${unit}.d`, 'override.conf'), lines)
      return spawnSync('systemd-analyze', ['verify', '--man=no', unit], { encoding: 'utf8' })
    }
    expect(verify(override)).toMatchObject({ status: 0, stderr: expect.not.stringContaining('override.conf') })
    expect(verify(`${override}Misspelt=1\n`)).toMatchObject({ stderr: expect.stringContaining('override.conf') })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

test.each(UNITS)('%s puts the audit log into a directory that systemd makes writable', (name) => {
  const text = readFileSync(join(REPOSITORY, 'conf', 'systemd', name), 'utf8')
  expect(text).toContain(`\nEnvironment=ZOO_LOG_DIR=/var/log/${/^LogsDirectory=(.+)$/m.exec(text)?.[1]}\n`)
})

test("backups go into a directory that systemd makes writable, outside the server's own", () => {
  const text = readFileSync(join(REPOSITORY, 'conf', 'systemd', 'tskeeper-backup.service'), 'utf8')
  const directory = /^StateDirectory=(.+)$/m.exec(text)?.[1]
  expect(text).toContain(` BACKUP_DIRECTORY=/var/lib/${directory} `)
  expect(directory).not.toMatch(/^tskeeper(\/|$)/)
})

test('the backup unit takes further options, split into words', () => {
  const text = readFileSync(join(REPOSITORY, 'conf', 'systemd', 'tskeeper-backup.service'), 'utf8')
  expect(text).toMatch(/^Environment=.* BACKUP_OPTIONS=$/m)
  expect(text).toMatch(/^ExecStart=.* \$BACKUP_OPTIONS$/m)
})

test('a server notifies systemd that it is ready when its ports are open, even without a quorum', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'tskeeper-notify-'))
  const socketPath = join(folder, 'notify')
  const listener = spawn('python3', ['-c', LISTENER, socketPath], { stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = [once(listener, 'exit')]
  const children: ChildProcess[] = [listener]
  try {
    let received = ''
    const until = async (text: string): Promise<void> => {
      while (!received.includes(text)) received += String((await once(listener.stdout, 'data'))[0])
    }
    await until('listening')
    const clientPort = await freePort()
    const members: string[] = []
    for (const id of [1, 2, 3]) members.push(`server.${id}=127.0.0.1:${await freePort()}:${await freePort()}`)
    const lines = [`dataDir=${folder}`, `clientPort=${clientPort}`, 'clientPortAddress=127.0.0.1', 'admin.enableServer=false']
    writeFileSync(join(folder, 'myid'), '1\n')
    writeFileSync(join(folder, 'zoo.cfg'), [...lines, 'initLimit=5', 'syncLimit=5', ...members, ''].join('\n'))
    const command = [join(REPOSITORY, 'bin', 'zkServer.sh'), 'start-foreground', join(folder, 'zoo.cfg')] as const
    const server = spawn(command[0], command.slice(1), { stdio: 'ignore', env: { ...process.env, NOTIFY_SOCKET: socketPath } })
    children.push(server)
    ended.push(once(server, 'exit'))
    await until('READY=1')
    expect(server.exitCode).toBeNull()
  } finally {
    for (const child of children) child.kill()
    await Promise.all(ended)
    rmSync(folder, { recursive: true, force: true })
  }
})
