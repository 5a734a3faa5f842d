import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { endianness, tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readLocalConfig } from '../../src/connect/local-config.ts'
import { decodeAddress } from '../../src/doctor/apache-process.ts'
import { checkRelativePaths, compareNamedListeners, isPinnedAddress } from '../../src/doctor/host-differences.ts'
import { readServerSettings } from '../../src/init/server-settings.ts'

const V4 = '192.0.2.1'
const V6 = '2001:db8::1'
const MEMBERS = 'initLimit=5 syncLimit=2 server.2=zk2:2888:3888 server.3=zk3:2888:3888'

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-host-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

function site(lines: string, sockets: Record<number, string>) {
  const directory = temporaryDirectory()
  const path = join(directory, 'zoo.cfg')
  writeFileSync(join(directory, 'myid'), '1')
  writeFileSync(path, `dataDir=${directory}\nclientPort=2181\n${lines.replaceAll(' ', '\n')}`)
  const { config, info } = readLocalConfig(path, { variables: {}, workingDirectory: directory })
  if (config === null) throw new Error(`${info.error}`)
  const listeners = Object.entries(sockets).map(([port, address]) => ({ address, port: Number(port) }))
  return { apache: { listeners, isIpv4Only: false }, config, ours: readServerSettings(path, []) }
}

test.each<[string, Record<number, string>, string[]]>([
  ['clientPortAddress=zk1', { 2181: V4 }, ['Add listenOnIPv4Only=true to the file']],
  ['clientPortAddress=zk1 listenOnIPv4Only=true', { 2181: V4 }, []],
  ['clientPortAddress=zk1 listenOnIPv4Only=false', { 2181: V4 }, []],
  ['clientPortAddress=localhost', { 2181: '127.0.0.1' }, []],
  ['clientPortAddress=zk1', { 2181: V6 }, [`Replace zk1 with ${V6} in this server's clientPortAddress`]],
  ['admin.serverAddress=zk1', { 2181: '::', 8080: V4 }, [`Replace zk1 with ${V4} in this server's admin.serverAddress`]],
  [`${MEMBERS} server.1=zk1:2888:3888`, { 2181: '::', 3888: V4 }, [`Replace zk1 with ${V4} in this server's server.1`]],
  [`${MEMBERS} server.1=${V4}:2888:3888`, { 2181: '::', 3888: V4 }, []],
])("with %s and Apache's sockets %j, the remedies are %j", async (lines, sockets, remedies) => {
  const { apache, config, ours } = site(lines, sockets)
  const lookUp = (host: string) => Promise.resolve(host === 'localhost' ? ['::1', '127.0.0.1'] : [V6, V4])
  const findings = await compareNamedListeners(apache, config, ours, lookUp)
  expect(findings.map(({ remedy }) => remedy.split(',')[0])).toEqual(remedies)
})

test.each([
  ['server.1', `${V4}:2888:3888`, true],
  ['server.1', `${V4}:2889:3888`, false],
  ['server.1', '192.0.2.9:2888:3888', false],
  ['server.2', `${V4}:2888:3888`, false],
])('%s=%s only writes out the address that Apache has bound: %s', (key, ours, expected) => {
  const { apache, config } = site(`${MEMBERS} server.1=${key === 'server.1' ? ours : `${V4}:2887:3887`}`, { 3888: V4, 3887: V4 })
  expect(isPinnedAddress(apache, config, key, { theirs: 'zk1:2888:3888', ours })).toBe(expected)
})

test.runIf(endianness() === 'LE').each([
  ['010200C0', V4],
  ['0000000000000000FFFF0000010200C0', V4],
  ['B80D0120000000000000000001000000', V6],
  ['0'.repeat(32), '::'],
])('%s in /proc is %s', (hex, address) => {
  expect(decodeAddress(hex)).toBe(address)
})

test("without the server's working directory, a path is advised only if the data is there", () => {
  const directory = temporaryDirectory()
  const remedy = () => checkRelativePaths(new Map([['dataDir', 'data']]), directory, 'note')[0]?.remedy
  expect(remedy()).toBe('Make it absolute, beginning with the directory in which the server is started.')
  mkdirSync(join(directory, 'data/version-2'), { recursive: true })
  expect(remedy()).toBe(`Make it absolute: ${join(directory, 'data')}`)
})
