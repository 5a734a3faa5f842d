import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { expect, test } from 'vitest'
import { outgoingTls } from '../../../src/config/tls-settings.ts'
import type { TlsOptions } from '../../../src/runtime/tls.ts'
import { loadTlsOptions } from '../../../src/security/tls/key-material.ts'
import { configWith } from '../auth/settings.ts'

const golden = (name: string): string =>
  fileURLToPath(new URL(`../../../../../tests/support/golden/tls/${name}`, import.meta.url))
const PASSWORD = 'storepass'

/** Loads the TLS options for these settings, whose names omit the prefix `ssl.`. */
function load(settings: Record<string, string>): TlsOptions {
  const properties = Object.entries(settings).map(([key, value]) => [`ssl.${key}`, value])
  return loadTlsOptions(configWith(Object.fromEntries(properties)).clientTls, new NodeDisk())
}

function refusal(settings: Record<string, string>): string {
  try {
    load(settings)
  } catch (error) {
    if (error instanceof StartupError && error.exitCode === 2) return error.message
    throw error
  }
  throw new Error('it was loaded')
}

const subjects = (pem: string): string[] =>
  (pem.match(/-----BEGIN[\s\S]+?-----END CERTIFICATE-----/g) ?? []).map((one) => new X509Certificate(one).subject)

const plain = load({ 'keyStore.location': golden('server.pem') })

test.each(['server-encrypted.pem', 'server.p12', 'server-old.p12', 'server-java.p12', 'server.jks'])(
  'the key in %s is the same as in the plain file',
  (name) => {
    const { identity } = load({ 'keyStore.location': golden(name), 'keyStore.password': PASSWORD })
    expect(identity?.privateKey).toBe(plain.identity?.privateKey)
    expect(identity?.certificates.startsWith(plain.identity?.certificates ?? 'none')).toBe(true)
  },
)

test('the certificate of the key is followed by its chain', () => {
  const { identity } = load({ 'keyStore.location': golden('server.jks'), 'keyStore.password': PASSWORD })
  expect(subjects(identity?.certificates ?? '')).toEqual(['O=tskeeper tests\nCN=server', 'O=tskeeper tests\nCN=authority'])
})

test.each([
  ['authority.pem', {}],
  ['trust.jks', {}],
  ['trust.jks', { 'trustStore.password': PASSWORD }],
  ['trust.p12', { 'trustStore.password': PASSWORD }],
])('the authority in %s is trusted', (name, more) => {
  const { authorities } = load({ 'trustStore.location': golden(name), ...more })
  expect(authorities).toEqual([readFileSync(golden('authority.pem'), 'utf8')])
})

test('the chain of a key is not trusted when the key store is used as a trust store', () => {
  const settings = { 'trustStore.location': golden('server.p12'), 'trustStore.password': PASSWORD }
  expect(refusal(settings)).toMatch(/server\.p12: it has no trusted certificate; add/)
})

test('a password can come from a file, without its trailing newline', () => {
  const passwordPath = fileURLToPath(new URL('password.txt', import.meta.url))
  const { identity } = load({ 'keyStore.location': golden('server.jks'), 'keyStore.passwordPath': passwordPath })
  expect(identity?.privateKey).toBe(plain.identity?.privateKey)
})

test.each([
  ['server.jks', 'the password is wrong, or the file is corrupt'],
  ['server.p12', 'the password is wrong, or the file is corrupt'],
  ['server-old.p12', 'the password is wrong, or the file is corrupt'],
  ['server-encrypted.pem', 'the password is wrong, or the key is corrupt'],
])('a wrong password for %s is reported', (name, reason) => {
  const message = refusal({ 'keyStore.location': golden(name), 'keyStore.password': 'other' })
  expect(message).toBe(
    `ssl.keyStore.location=${golden(name)}: ${reason}; check the file, ssl.keyStore.password and ssl.keyStore.passwordPath`,
  )
})

test.each([
  [
    { 'keyStore.location': '/nowhere.pem' },
    /^ssl\.keyStore\.location=\/nowhere\.pem: the file cannot be read; check that it exists/,
  ],
  [{ 'keyStore.location': golden('authority.pem') }, /it has no private key; put/],
  [{ 'keyStore.location': golden('server-encrypted.pem') }, /its key is encrypted and there is no password for it; check/],
  [{ 'keyStore.location': golden('server.jks'), 'keyStore.type': 'PEM' }, /it is not of the type PEM/],
  [{ 'keyStore.location': golden('server.pem'), 'keyStore.type': 'jks' }, /it is not of the type JKS/],
  [{ 'keyStore.location': golden('server.pem'), 'keyStore.type': 'BCFKS' }, /BCFKS cannot be read; convert it to PKCS12/],
  [
    { 'keyStore.location': golden('server.jks'), 'keyStore.passwordPath': '/nowhere' },
    /^ssl\.keyStore\.passwordPath=\/nowhere: the file/,
  ],
  [{ crl: 'true', 'trustStore.location': golden('authority.pem') }, /authority\.pem: crl=true is set/],
  [{ crl: 'true' }, /^ssl\.trustStore\.location is not set: crl=true is set/],
])('an error names the setting, the file and the remedy: %j', (settings, message) => {
  expect(refusal(settings)).toMatch(message)
})

test.each(['server.jks', 'server.p12', 'server-java.p12', 'server-old.p12'])(
  '%s is refused if it is truncated anywhere',
  (name) => {
    const bytes = readFileSync(golden(name))
    for (let length = 0; length < bytes.length; length += 13) {
      const disk = Object.assign(new NodeDisk(), { readFile: () => bytes.subarray(0, length) })
      const { clientTls } = configWith({ 'ssl.keyStore.location': name, 'ssl.keyStore.password': PASSWORD })
      expect(() => loadTlsOptions(clientTls, disk)).toThrow(StartupError)
    }
  },
)

test('TLS versions and cipher suites are accepted by their Java names', () => {
  expect(load({})).toMatchObject({ versionMin: 'TLSv1.2', versionMax: 'TLSv1.3', ciphers: [], clientCertificate: 'need' })
  expect(load({ protocol: 'TLSv1.2' })).toMatchObject({ versionMin: 'TLSv1.2', versionMax: 'TLSv1.2' })
  expect(load({ protocol: 'TLS', enabledProtocols: 'TLSv1.3,TLSv1.1,TLSv1.2' })).toMatchObject({
    versionMin: 'TLSv1.1',
    versionMax: 'TLSv1.3',
  })
  const ciphersuites =
    'TLS_AES_128_GCM_SHA256, TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_RSA_WITH_AES_256_CBC_SHA,' +
    'TLS_DHE_RSA_WITH_CHACHA20_POLY1305_SHA256,ECDHE-RSA-AES256-SHA384'
  expect(load({ ciphersuites }).ciphers).toEqual([
    'TLS_AES_128_GCM_SHA256',
    'ECDHE-RSA-AES128-GCM-SHA256',
    'AES256-SHA',
    'DHE-RSA-CHACHA20-POLY1305',
    'ECDHE-RSA-AES256-SHA384',
  ])
})

test('a version that the list omits is off, even between two listed ones', () => {
  expect(load({ enabledProtocols: 'TLSv1.1,TLSv1.3' })).toMatchObject({ versionMin: 'TLSv1.3', versionMax: 'TLSv1.3' })
  expect(load({ enabledProtocols: 'TLSv1,TLSv1.2' })).toMatchObject({ versionMin: 'TLSv1.2', versionMax: 'TLSv1.2' })
})

const ECDSA_SUITE = 'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256'

test.each([
  [{ ciphersuites: ECDSA_SUITE }, 'TLSv1.2'],
  [{ ciphersuites: `${ECDSA_SUITE},TLS_EMPTY_RENEGOTIATION_INFO_SCSV` }, 'TLSv1.2'],
  [{ ciphersuites: `${ECDSA_SUITE},TLS_AES_128_GCM_SHA256` }, 'TLSv1.3'],
  // Apache's server accepts this, too.
  [{ ciphersuites: ECDSA_SUITE, protocol: 'TLSv1.3' }, 'TLSv1.3'],
])('with an EC key and %j, the newest version is %s', (settings, version) => {
  expect(load({ 'keyStore.location': golden('server.pem'), ...settings }).versionMax).toBe(version)
})

const RSA_SUITE = 'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256'

test('a list in which no suite fits the key is refused, because nobody could connect', () => {
  expect(refusal({ 'keyStore.location': golden('server.pem'), ciphersuites: RSA_SUITE })).toContain(
    `no suite in ssl.ciphersuites=${RSA_SUITE} fits its EC key, so nobody could connect; add a suite of TLS 1.3`,
  )
})

test('the key for outgoing connections need not fit the suites', () => {
  const { clientTls } = configWith({ 'ssl.client.keyStore.location': golden('server.pem'), 'ssl.ciphersuites': RSA_SUITE })
  const { identity, versionMax } = loadTlsOptions(outgoingTls(clientTls), new NodeDisk())
  expect([identity, versionMax]).toEqual([plain.identity, 'TLSv1.2'])
})

test('a detection timeout below 1 means the default, as in Java', () => {
  expect(load({ handshakeDetectionTimeoutMillis: '0' }).detectionTimeoutMs).toBe(5000)
})

test('an unknown TLS version is refused with a list of the valid ones', () => {
  expect(() => load({ protocol: 'TLSv9' })).toThrow(
    expect.objectContaining({
      cause: expect.objectContaining({ message: expect.stringMatching(/ssl\.protocol=TLSv9 must hold one of: TLSv1, /) }),
    }),
  )
})

test('a PEM file and its password file may be UTF-16 with CRLF, and an error names the invalid line', () => {
  const wide = (text: string): Buffer => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`, 'utf16le')
  const pem = wide(readFileSync(golden('server-encrypted.pem'), 'utf8'))
  const { clientTls } = configWith({ 'ssl.keyStore.location': '/key.pem', 'ssl.keyStore.passwordPath': '/password' })
  const loadWith = (password: Buffer): TlsOptions =>
    loadTlsOptions(
      clientTls,
      Object.assign(new NodeDisk(), { readFile: (path: string) => (path === '/password' ? password : pem) }),
    )
  expect(loadWith(wide(`${PASSWORD}\n`)).identity?.privateKey).toBe(plain.identity?.privateKey)
  expect(() => loadWith(wide(PASSWORD).subarray(0, -1))).toThrow('/password, line 1: it has an invalid character')
})
