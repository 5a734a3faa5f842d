// Each configuration would leave a server unprotected, or let it serve an empty tree. `doctor --config` must predict the refusal.

import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf } from '@tskeeper/protocol/basics'
import { loadConfig, nodeRuntime, silentLogger, startServer } from '@tskeeper/server'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { RecordingLogger } from '../../support/recording-logger.ts'
import { createServerDirectory, freePort, removeServerDirectory } from '../../support/server-process.ts'
import { isPosix } from '../../support/system.ts'

const KEY = join(import.meta.dirname, '../../support/golden/tls/server.pem')
const TLS = ['secureClientPort=@', 'secureClientPortAddress=127.0.0.1', `ssl.keyStore.location=${KEY}`]
const UNIFIED = ['client.portUnification=true', `ssl.keyStore.location=${KEY}`]
const MEMBER = ['dataDir=../member', 'initLimit=5', 'syncLimit=5', 'standaloneEnabled=false', 'server.1=127.0.0.1:@:@']
const BASE = [
  'dataDir=./data',
  'clientPort=@',
  'clientPortAddress=127.0.0.1',
  'admin.serverAddress=127.0.0.1',
  'admin.serverPort=@',
]

async function start(path: string, workingDirectory: string, logger = silentLogger): Promise<void> {
  const runtime = nodeRuntime()
  const config = loadConfig(path, { disk: runtime.disk, logger: silentLogger, workingDirectory, properties: new Map() })
  await (await startServer(config, { runtime, logger })).stop()
}

test.each<[reason: string, lines: string[], hasRunElsewhere?: boolean]>([
  ['write clientPortAddress', ['clientPortAdress=192.0.2.1']],
  ['write admin.enableServer', ['zookeeper.admin.enableServer=false']],
  ['write admin.snapshot.enabled', ['admin.snapshot.enable=false']],
  ['write audit.enable', ['audit.enabled=true']],
  ['would count as false', ['audit.enable=yes']],
  ['takes /app/* as the name of one node', ['acl.inherit=/app/*']],
  ['would count as false', ['awaitRestore=true # until the backup is back']],
  ['write awaitRestore', ['awaitrestore=true']],
  ['write db.autocreate', ['db.autoCreate=false']],
  ['write history.retain', ['history.retention=7d']],
  ['minutes, not months', ['history.retain=3M']],
  ['takes /app ; orders as the name of one node', ['acl.inherit=/a,/app ; orders']],
  ['quorum.auth.password is empty', [...MEMBER, 'quorum.auth.password=']],
  ['quorum.auth.password is a placeholder', [...MEMBER, 'quorum.auth.password=null']],
  ['quorum.auth.password has fewer than 16 characters', [...MEMBER, `quorum.auth.password=${'x'.repeat(15)}`]],
  ['console.password is a placeholder', ['console.password=$PW']],
  [
    'ssl.keyStore.location is not set',
    ['secureClientPort=@', 'secureClientPortAddress=127.0.0.1', `ssl.keystore.location=${KEY}`],
  ],
  ['admin.needClientAuth protects nothing', ['admin.needClientAuth=true']],
  ['enforce.auth.schemes protects nothing', ['enforce.auth.schemes=digest']],
  ['ssl.trustStore.location is not set', TLS],
  ['ssl.trustStore.location is not set', [...TLS, 'ssl.clientAuth=want', 'X509AuthenticationProvider.superUser=CN=root']],
  ['ssl.trustStore.location is not set', [...UNIFIED, 'X509AuthenticationProvider.superUser=CN=root']],
  ['ssl.quorum.trustStore.location is not set', [...MEMBER, 'sslQuorum=true', `ssl.quorum.keyStore.location=${KEY}`]],
  [
    'Only if everybody may connect without a certificate, set admin.needClientAuth=false',
    ['admin.forceHttps=true', 'admin.needClientAuth=true', `ssl.quorum.keyStore.location=${KEY}`],
  ],
  ['names no directory', ['dataDir=./data # on the fast disk']],
  ['names no directory', ['dataLogDir="./logs"']],
  ['the data of the last start is in', [], true],
])('doctor --config and the start both say "%s" for %j, and change no file', async (reason, lines, hasRunElsewhere) => {
  const directory = createServerDirectory()
  onTestFinished(() => removeServerDirectory(directory))
  const path = join(directory, 'zoo.cfg')
  const here = join(directory, 'here')
  const elsewhere = join(directory, 'elsewhere')
  for (const name of ['here', 'member']) mkdirSync(join(directory, name), { recursive: true })
  writeFileSync(join(directory, 'member/myid'), '1')
  let text = [...BASE, ...lines].join('\n')
  while (/[=:]@/.test(text)) text = text.replace(/(?<=[=:])@/, `${await freePort()}`)
  writeFileSync(path, text)
  if (hasRunElsewhere) await start(path, elsewhere)
  const before = readdirSync(directory, { recursive: true })

  const environment = new FakeEnvironment({}, here)
  const exitCode = await runCommand(['doctor', '--json', '--config', path], environment)
  // These refusals come after the file has loaded, so the other checks can run.
  if (/location is not set|Only if|no directory|last start|16 characters/.test(reason)) {
    const finding = expect.objectContaining({ severity: 'error', problem: expect.stringContaining(reason) })
    expect([exitCode, JSON.parse(environment.stdout).findings]).toEqual([2, expect.arrayContaining([finding])])
  } else {
    expect([exitCode, environment.stderr]).toEqual([3, expect.stringContaining(reason)])
  }
  const refusal = await start(path, here).catch((error: Error) => `${error.message} ${messageOf(error.cause)}`)
  expect(refusal).toContain(reason)
  expect(refusal).not.toContain('ssl.quorum.clientAuth')
  expect(readdirSync(directory, { recursive: true })).toEqual(before)
})

test('a unified port needs no trust store, because it admits clients without a certificate, but doctor warns', async () => {
  const directory = createServerDirectory()
  onTestFinished(() => removeServerDirectory(directory))
  const lines = ['dataDir=./data', `clientPort=${await freePort()}`, 'clientPortAddress=127.0.0.1', 'admin.enableServer=false']
  writeFileSync(join(directory, 'zoo.cfg'), [...lines, ...UNIFIED].join('\n'))
  await expect(start(join(directory, 'zoo.cfg'), directory)).resolves.toBeUndefined()

  const environment = new FakeEnvironment({}, directory)
  await runCommand(['doctor', '--json', '--config', join(directory, 'zoo.cfg')], environment)
  expect(JSON.parse(environment.stdout).findings).toContainEqual(
    expect.objectContaining({ severity: 'warning', problem: expect.stringContaining('no client gets an x509 identity') }),
  )
})

test.runIf(isPosix)('a start through a link to the file finds the record of its data', async () => {
  const directory = createServerDirectory()
  onTestFinished(() => removeServerDirectory(directory))
  const path = join(directory, 'zoo.cfg')
  const link = join(directory, 'link.cfg')
  writeFileSync(path, `dataDir=./data\nclientPort=${await freePort()}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false`)
  symlinkSync(path, link)
  await start(path, join(directory, 'first'))
  await expect(start(link, join(directory, 'second'))).rejects.toThrow('the data of the last start is in')
})

test('a member with data starts with a short password, and both the start and doctor --config warn', async () => {
  const directory = createServerDirectory()
  onTestFinished(() => removeServerDirectory(directory))
  const path = join(directory, 'zoo.cfg')
  const here = join(directory, 'here')
  for (const name of ['here', 'member']) mkdirSync(join(directory, name), { recursive: true })
  writeFileSync(join(directory, 'member/myid'), '1')
  let text = [...BASE, ...MEMBER].join('\n')
  while (/[=:]@/.test(text)) text = text.replace(/(?<=[=:])@/, `${await freePort()}`)
  writeFileSync(path, `${text}\nquorum.auth.password=${'x'.repeat(16)}`)
  await start(path, here)

  writeFileSync(path, `${text}\nquorum.auth.password=short`)
  const environment = new FakeEnvironment({}, here)
  await runCommand(['doctor', '--json', '--config', path], environment)
  const findings: { problem: string; severity: string }[] = JSON.parse(environment.stdout).findings
  const severities = findings.filter(({ problem }) => problem.includes('quorum.auth.password')).map(({ severity }) => severity)
  expect(severities).toEqual(['warning'])
  const logger = new RecordingLogger()
  await start(path, here, logger)
  expect(logger.lines).toContainEqual(expect.stringContaining('warn quorum.auth.password has fewer than 16 characters'))
})
