import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CLIENT_SERVICE, DigestMd5Server } from '@tskeeper/protocol/sasl'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { readClientConfiguration } from '../../src/shell/client-configuration.ts'
import { FakeEnvironment } from '../fake-environment.ts'

const PEM = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n'
const folder = mkdtempSync(join(tmpdir(), 'tskeeper-client-configuration-'))

beforeAll(() => {
  writeFileSync(join(folder, 'own.pem'), PEM)
  writeFileSync(join(folder, 'store.jks'), 'binary')
})
afterAll(() => rmSync(folder, { force: true, recursive: true }))

function write(...lines: string[]): string {
  writeFileSync(join(folder, 'client.properties'), `${lines.join('\n')}\n`)
  return 'client.properties'
}

function read(file: string | null, variables: Record<string, string> = {}): ReturnType<typeof readClientConfiguration> {
  return readClientConfiguration(file, new FakeEnvironment(variables, folder))
}

test('without zookeeper.client.secure, connections do not use TLS', async () => {
  expect(await read(write('zookeeper.request.timeout=0'))).toEqual({})
})

test('PEM stores are converted to TLS options', async () => {
  const file = write(
    'zookeeper.client.secure=true',
    'zookeeper.ssl.keyStore.location=own.pem',
    'zookeeper.ssl.keyStore.password=secret',
    'zookeeper.ssl.trustStore.location=own.pem',
    'zookeeper.ssl.hostnameVerification=false',
  )
  expect(await read(file)).toEqual({
    tls: {
      ca: PEM,
      verifyCertificate: expect.any(Function),
      certificate: PEM,
      key: PEM,
      passphrase: 'secret',
      verifyHostName: false,
    },
  })
})

test('a store in another format is refused with the command that converts it to PEM', async () => {
  const file = write('zookeeper.client.secure=true', 'zookeeper.ssl.trustStore.location=store.jks')
  await expect(read(file)).rejects.toMatchObject({
    message: expect.stringMatching(/^zookeeper\.ssl\.trustStore\.location: store\.jks is not PEM\. Turn a PKCS12 store into PEM/),
    exitCode: 2,
  })
})

test('a missing file is named in the error', async () => {
  await expect(read('missing')).rejects.toMatchObject({
    message: expect.stringMatching(/^missing cannot be read: ENOENT/),
    exitCode: 2,
  })
})

test("system properties are also read from Java's own variables", async () => {
  expect(await read(null, { JAVA_TOOL_OPTIONS: '-Dzookeeper.client.secure=true' })).toHaveProperty('tls')
})

test('system properties are read from the JVM flags, and the file overrides them', async () => {
  const variables = {
    CLIENT_JVMFLAGS: '-Xmx256m -Djute.maxbuffer=0x400000 -Dzookeeper.request.timeout=500 -Dzookeeper.client.secure=true',
    JVMFLAGS: '-Dzookeeper.ssl.trustStore.location="own.pem" -Dzookeeper.request.timeout=700',
  }
  expect(await read(null, variables)).toEqual({
    maxPacketBytes: 4_194_304,
    requestTimeoutMs: 700,
    tls: { ca: PEM, verifyCertificate: expect.any(Function), verifyHostName: true },
  })
  expect(await read(write('zookeeper.client.secure=false', 'zookeeper.request.timeout = 900'), variables)).toEqual({
    maxPacketBytes: 4_194_304,
    requestTimeoutMs: 900,
  })
})

test('a password can be read from a separate file', async () => {
  writeFileSync(join(folder, 'password'), 'from a file\n')
  const file = write('zookeeper.client.secure=true', 'zookeeper.ssl.keyStore.passwordPath=password')
  expect(await read(file)).toEqual({ tls: { passphrase: 'from a file', verifyHostName: true } })
})

test('ssl.client.keyStore replaces ssl.keyStore, with its own password', async () => {
  const file = write(
    'zookeeper.client.secure=true',
    'zookeeper.ssl.keyStore.location=store.jks',
    'zookeeper.ssl.keyStore.password=of the server',
    'zookeeper.ssl.client.keyStore.location=own.pem',
    'zookeeper.ssl.client.keyStore.password=of the client',
  )
  expect(await read(file)).toEqual({ tls: { certificate: PEM, key: PEM, passphrase: 'of the client', verifyHostName: true } })
})

test('an invalid number is refused with the name of its property', async () => {
  await expect(read(write('jute.maxbuffer=big'))).rejects.toThrow('jute.maxbuffer must be a whole number, not big')
})

const MODULE = 'org.apache.zookeeper.server.auth.DigestLoginModule required'

test("the client's SASL login is read from a JAAS file", async () => {
  writeFileSync(
    join(folder, 'jaas.conf'),
    `Client { ${MODULE} username="bob" password="x"; };\nOther { ${MODULE} username="eve" password="x"; };\n`,
  )
  const flags = '-Djava.security.auth.login.config=jaas.conf'
  const userOf = async (...lines: string[]): Promise<string | null> => {
    const { sasl } = await read(write(...lines), { CLIENT_JVMFLAGS: flags })
    if (sasl === undefined) return null
    const server = new DigestMd5Server(CLIENT_SERVICE, 'n', () => 'x')
    server.step(sasl.step(server.step(sasl.start())))
    return server.username
  }
  expect(await userOf()).toBe('bob')
  expect(await userOf('zookeeper.sasl.clientconfig=Other')).toBe('eve')
  expect(await userOf('zookeeper.sasl.client=false')).toBeNull()
  await expect(userOf('zookeeper.sasl.clientconfig=Missing')).rejects.toMatchObject({
    message: 'jaas.conf: there is no section Missing; the file has Client, Other',
    exitCode: 2,
  })
  writeFileSync(join(folder, 'jaas.conf'), 'Server {};')
  expect(await userOf()).toBeNull()
})

test("a properties file in Java's ISO-8859-1 is decoded correctly", async () => {
  const lines = 'zookeeper.client.secure=true\nzookeeper.ssl.keyStore.password=gr\xfcn\n'
  writeFileSync(join(folder, 'latin.properties'), lines, 'latin1')
  expect(await read('latin.properties')).toMatchObject({ tls: { passphrase: 'grün' } })
})

test('the properties and password files may be UTF-16, and true is case-insensitive', async () => {
  const password = join(folder, 'wide.password')
  writeFileSync(password, '\uFEFFgrün\r\n', 'utf16le')
  const lines = '\uFEFFzookeeper.client.secure=True\r\nzookeeper.ssl.keyStore.passwordPath=wide.password\r\n'
  writeFileSync(join(folder, 'wide.properties'), lines, 'utf16le')
  expect(await read('wide.properties')).toMatchObject({ tls: { passphrase: 'grün' } })
})

test.each([
  ['zookeeper.client.secure=true # since May', 'zookeeper.client.secure must be true or false'],
  ['# by PowerShell\nz\0o\0o\0', 'bad.properties, line 2: it has a zero byte'],
  ['\njava.security.auth.login.config=C:\\users\\jaas.conf', 'bad.properties, line 2: after a backslash'],
])('%j does not let the shell connect without TLS or login', async (text, message) => {
  writeFileSync(join(folder, 'bad.properties'), text)
  await expect(read('bad.properties')).rejects.toMatchObject({ exitCode: 2, message: expect.stringContaining(message) })
})

test.each([
  'export zookeeper.client.secure=true\nexport other=1',
  '-Dzookeeper.client.secure=true',
  '"zookeeper.client.secure=true" ',
  'client.secure=true',
  'secure: true',
  'ZOOKEEPER_CLIENT_SECURE=true',
  'zookeeper.client.secure=false\nstore=C:\\certs\\\nzookeeper.client.secure=true',
  '{\\rtf1\\ansi\n\\f0\\fs24 \\cf0 zookeeper.client.secure=true\\\n}',
  'zookeeper.client.secure',
  'zookeeper.client.secrue=true',
  '\xff\xfe#\0\n\0zookeeper.client.secure = true',
])('%j is refused, because it may ask for TLS', async (text) => {
  writeFileSync(join(folder, 'unclear'), text, 'latin1')
  await expect(read('unclear')).rejects.toMatchObject({ exitCode: 2, message: expect.stringContaining('secure') })
})

test('a malformed secure setting is reported with its location, and other uses of the word are ignored', async () => {
  await expect(read(write('a=b', 'set zookeeper.client.secure=true'))).rejects.toThrow('client.properties, line 2, mentions')
  await expect(read(null, { JVMFLAGS: '-Dzookeeper.client.secure' })).rejects.toThrow('JVMFLAGS mentions secure')
  const harmless = ['# zookeeper.client.secure=true', 'secureClientPort=2281', 'a=/etc/client-secure', 'client.secure=false']
  expect(await read(write(...harmless), { JVMFLAGS: '-Dcookie.secure=true' })).toEqual({})
  expect(await read(write('zookeeper.client.secure=true', 'zookeeper.client.secure=false'))).toEqual({})
})
