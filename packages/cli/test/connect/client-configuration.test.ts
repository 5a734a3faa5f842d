import { createPrivateKey, X509Certificate } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CLIENT_SERVICE, DigestMd5Server } from '@tskeeper/protocol/sasl'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { readLocalConfig } from '../../src/connect/local-config.ts'
import { ConnectSettings } from '../../src/connect/settings.ts'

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

async function readClientConfiguration(file: string | null, environment: FakeEnvironment) {
  const settings = new ConnectSettings({ 'client-configuration': file ?? undefined }, environment)
  const { sessionTimeoutMs: _timeout, auth: _auth, ...options } = (await settings.session()).options
  return options
}

const read = (file: string | null, variables: Record<string, string> = {}) =>
  readClientConfiguration(file, new FakeEnvironment(variables, folder))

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

test('a store in an unknown format is refused', async () => {
  const file = write('zookeeper.client.secure=true', 'zookeeper.ssl.trustStore.location=store.jks')
  await expect(read(file)).rejects.toMatchObject({
    message: 'zookeeper.ssl.trustStore.location: store.jks is not a PEM, PKCS12 or JKS file',
    exitCode: 2,
  })
})

const golden = (name: string): string => join(import.meta.dirname, '../../../../tests/support/golden/tls', name)
const certificateIn = (name: string): X509Certificate => new X509Certificate(readFileSync(golden(name)))

/** Reads TLS settings, whose names omit the prefix `zookeeper.ssl.`. */
async function readTls(settings: Record<string, string>) {
  const lines = Object.entries(settings).map(([key, value]) => `zookeeper.ssl.${key}=${value.replaceAll('\\', '/')}`)
  return (await read(write('zookeeper.client.secure=true', ...lines))).tls ?? {}
}

test.each([
  ['client.jks', 'trust.jks'],
  ['client.p12', 'trust.p12'],
  ['client-java.p12', 'trust.p12'],
  ['client-old.p12', 'trust.jks'],
])('%s and %s are converted to PEM', async (keys, trust) => {
  writeFileSync(join(folder, 'store.password'), 'storepass\n')
  const { certificate, key, ca } = await readTls({
    'keyStore.location': golden(keys),
    'keyStore.password': 'storepass',
    'trustStore.location': golden(trust),
    'trustStore.passwordPath': 'store.password',
  })
  expect(new X509Certificate(certificate ?? '').fingerprint256).toBe(certificateIn('client.pem').fingerprint256)
  expect(certificateIn('client.pem').checkPrivateKey(createPrivateKey(String(key)))).toBe(true)
  expect(new X509Certificate(String(ca)).fingerprint256).toBe(certificateIn('authority.pem').fingerprint256)
})

test.each([
  ['client.jks', 'wrong', /client\.jks cannot be used: .*password.*; check the file and zookeeper\.ssl\.keyStore\.password$/],
  ['client.p12', 'wrong', /client\.p12 cannot be used: .*password/],
  ['trust.p12', 'storepass', /trust\.p12 cannot be used: it has no private key/],
])('the key store %s with the password %s is refused', async (name, password, message) => {
  await expect(readTls({ 'keyStore.location': golden(name), 'keyStore.password': password })).rejects.toMatchObject({
    message: expect.stringMatching(message),
    exitCode: 2,
  })
})

test("the JVM's trust store is the default, if it exists", async () => {
  const withStore = (path: string) =>
    read(write('zookeeper.client.secure=true', `javax.net.ssl.trustStore=${path.replaceAll('\\', '/')}`))
  expect((await withStore(golden('trust.jks'))).tls?.ca).toContain('-----BEGIN CERTIFICATE-----')
  expect(await withStore('missing.jks')).toEqual({ tls: { verifyHostName: true } })
})

test('with crl=true, every certificate is checked against the lists in the trust store', async () => {
  const { ca, verifyCertificate } = await readTls({ crl: 'true', 'trustStore.location': golden('authority-with-crl.pem') })
  const accepts = (name: string) => typeof verifyCertificate === 'function' && verifyCertificate([certificateIn(name).raw])
  expect([ca, accepts('server.pem'), accepts('revoked.pem')]).toEqual([[], true, false])
  await expect(readTls({ crl: 'true', 'trustStore.location': golden('authority.pem') })).rejects.toThrow('crl=true needs lists')
  await expect(readTls({ crl: 'yes' })).rejects.toThrow('crl must be true or false, not yes')
  await expect(readTls({ ocsp: 'true' })).rejects.toThrow('zookeeper.ssl.ocsp is not supported')
})

test.each([
  [{ protocol: 'TLS' }, {}, 'TLSv1.3'],
  [{ protocol: 'TLSv1.2' }, {}, 'TLSv1.2'],
  [{ protocol: 'TLSv1.2', enabledProtocols: 'TLSv1.3' }, { versionMin: 'TLSv1.3' }, 'TLSv1.3'],
  [{ ciphersuites: 'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_UNKNOWN' }, { ciphers: 'ECDHE-RSA-AES128-GCM-SHA256' }, 'TLSv1.2'],
  [{ ciphersuites: 'TLS_AES_256_GCM_SHA384' }, { ciphers: 'TLS_AES_256_GCM_SHA384' }, 'TLSv1.3'],
])('%j restricts the connection', async (settings, options, newest) => {
  const tls = process.getBuiltinModule('node:tls')
  onTestFinished(() => {
    tls.DEFAULT_MAX_VERSION = 'TLSv1.3'
  })
  expect([await readTls(settings), tls.DEFAULT_MAX_VERSION]).toEqual([{ ...options, verifyHostName: true }, newest])
})

test('single quotes in the login file cause a warning', async () => {
  writeFileSync(join(folder, 'quotes.conf'), `Client { ${MODULE}\nusername="bob" password='x'; };`)
  const environment = new FakeEnvironment({ CLIENT_JVMFLAGS: '-Djava.security.auth.login.config=quotes.conf' }, folder)
  expect(await readClientConfiguration(null, environment)).toHaveProperty('sasl')
  expect(environment.stderr).toMatch(/^quotes\.conf:2: only "double quotes"/)
})

test.each([
  ['JVMFLAGS', 'java.security.auth.login.config', 'missing', true],
  ['JVMFLAGS', 'java.security.auth.login.config', 'store.jks', true],
  ['CLIENT_JVMFLAGS', 'java.security.auth.login.config', 'missing', false],
  ['JAVA_TOOL_OPTIONS', 'zookeeper.ssl.keyStore.location', 'missing', true],
])('the error names %s as the source of %s=%s', async (variable, key, file, mayBeServers) => {
  const secure = key.includes('ssl') ? ' -Dzookeeper.client.secure=true' : ''
  const message = await read(null, { [variable]: `-D${key}=${file}${secure}` }).then(String, (error: Error) => error.message)
  expect(message).toMatch(new RegExp(`${file}.*\\n${variable} sets -D${key}\\. .*remove that flag`))
  expect(message.includes('SERVER_JVMFLAGS')).toBe(mayBeServers)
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

test.each([
  ['CLIENT_JVMFLAGS', true],
  ['JVMFLAGS', true],
  ['JAVA_TOOL_OPTIONS', false],
])('a timeout and a login in %s are enforced: %s', async (name, isEnforced) => {
  writeFileSync(join(folder, 'bob.conf'), `Client { ${MODULE} username="bob" password="secret"; };`)
  const options = await read(null, { [name]: '-Dzookeeper.request.timeout=100 -Djava.security.auth.login.config=bob.conf' })
  expect(options).toEqual(isEnforced ? { requestTimeoutMs: 100, sasl: expect.anything() } : {})
})

test.each([
  'zookeeper.ssl.trustStore.location=own.pem',
  'zookeeper.ssl.truststore.location=own.pem',
  'zookeeper.ssl.keyStore.location=own.pem',
  'zookeeper.ssl.trustStore.locaton=own.pem',
  'zookeeper.ssl.client.enable=true',
  'javax.net.ssl.trustStore=own.pem',
  'ssl.enabled=true',
  'security.protocol=SASL_SSL',
])('%s turns TLS on, unless the switch turns it off', async (line) => {
  expect(await read(write(line))).toHaveProperty('tls')
  expect(await read(null, { CLIENT_JVMFLAGS: `-D${line}` })).toHaveProperty('tls')
  expect(await read(write(line, 'zookeeper.client.secure=false'))).toEqual({})
})

test("a server's stores in shared variables are neither read nor a wish for TLS", async () => {
  for (const name of ['JVMFLAGS', 'JAVA_TOOL_OPTIONS']) {
    const variables = { [name]: '-Dzookeeper.ssl.keyStore.location=absent -Dzookeeper.ssl.trustStore.location=absent' }
    expect(await read(null, variables)).toEqual({})
    expect(await new ConnectSettings({}, new FakeEnvironment(variables, folder)).wantsTls()).toBe(false)
  }
})

test("Kafka's keys work like ours", async () => {
  const stores = ['zookeeper.ssl.truststore.location=own.pem', 'zookeeper.ssl.keystore.location=own.pem']
  expect(await read(write('zookeeper.ssl.client.enable=true', ...stores))).toMatchObject({ tls: { ca: PEM, key: PEM } })
  expect(await read(write('zookeeper.ssl.client.enable=false', ...stores))).toEqual({})
  await expect(read(write('zookeeper.ssl.client.enable=true', 'zookeeper.ssl.ocsp.enable=true'))).rejects.toThrow('ocsp')
})

const ALGORITHM = 'zookeeper.ssl.endpoint.identification.algorithm'
const VERIFY = 'zookeeper.ssl.hostnameVerification'

test.each([
  [[], {}, true],
  [[`${ALGORITHM}=`], {}, false],
  [[`${ALGORITHM} = \r`], {}, false],
  [[ALGORITHM], {}, false],
  [[`${ALGORITHM}=HTTPS`], {}, true],
  [[`${ALGORITHM}=https `], {}, true],
  [['ssl.endpoint.identification.algorithm='], {}, true],
  [[`${ALGORITHM}=`, `${VERIFY}=true`], {}, true],
  [[], { CLIENT_JVMFLAGS: `-D${ALGORITHM}=` }, false],
  [[`${ALGORITHM}=`], { CLIENT_JVMFLAGS: `-D${VERIFY}=true` }, false],
  [[`${ALGORITHM}=HTTPS`], { CLIENT_JVMFLAGS: `-D${VERIFY}=false` }, true],
  [[], { CLIENT_JVMFLAGS: `-D${ALGORITHM}=HTTPS`, JVMFLAGS: `-D${VERIFY}=false` }, true],
])("with Kafka's lines %j and the variables %j, the check of host names is %s", async (lines, variables, verifyHostName) => {
  const environment = new FakeEnvironment(variables, folder)
  const options = await readClientConfiguration(write('zookeeper.ssl.client.enable=true', ...lines), environment)
  expect([options, environment.stderr]).toEqual([{ tls: { verifyHostName } }, ''])
})

test.each(['none', '""', 'HTTP', 'HTTPS # default', 'false'])(
  "Kafka's algorithm %s keeps the check, with a warning",
  async (value) => {
    const environment = new FakeEnvironment({}, folder)
    const options = await readClientConfiguration(write('zookeeper.ssl.client.enable=true', `${ALGORITHM}=${value}`), environment)
    expect(options).toEqual({ tls: { verifyHostName: true } })
    expect(environment.stderr).toContain(`${ALGORITHM}=${value} counts as HTTPS`)
  },
)

test.each(['no', '0', '', 'true # default'])('hostnameVerification=%s keeps the check, with a warning', async (value) => {
  const environment = new FakeEnvironment({}, folder)
  const options = await readClientConfiguration(write('zookeeper.client.secure=true', `${VERIFY}=${value}`), environment)
  expect(options).toEqual({ tls: { verifyHostName: true } })
  expect(environment.stderr).toContain(`${VERIFY}=${value} counts as true`)
})

test.each([
  [['clientPort=2182'], false, 'localhost:2182'],
  [['clientPort=2182', 'secureClientPort=2282'], false, 'localhost:2182'],
  [['clientPort=2182', 'secureClientPort=2282'], true, 'localhost:2282'],
  [['secureClientPort=2282'], false, 'localhost:2282'],
  [['clientPort=2182', 'clientPortAddress=127.0.0.2', 'tickTime=soon'], false, '127.0.0.2:2182'],
  [['tickTime=soon'], false, expect.stringMatching(/zoo\.cfg cannot be loaded: .*--server/)],
])('with %j in zoo.cfg and TLS %s, a session does not fall back to the default port', async (lines, isSecure, expected) => {
  const stores = [`ssl.keyStore.location=${golden('server.pem')}`, `ssl.trustStore.location=${golden('authority.pem')}`]
  writeFileSync(join(folder, 'zoo.cfg'), [`dataDir=${folder}`, ...stores, ...lines].join('\n').replaceAll('\\', '/'))
  const settings = new ConnectSettings({ 'require-tls': isSecure }, new FakeEnvironment({ ZOOCFGDIR: folder }, folder))
  expect(await settings.servers().catch((error: Error) => error.message)).toEqual(expected)
})

test.each(['from a file', ' with blanks\t '])('the password %j can be read from a separate file', async (passphrase) => {
  writeFileSync(join(folder, 'password'), `${passphrase}\n`)
  const file = write('zookeeper.client.secure=true', 'zookeeper.ssl.keyStore.passwordPath=password')
  expect(await read(file)).toEqual({ tls: { passphrase, verifyHostName: true } })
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

test.each(['09999999', '01048578', '+08'])('the refusal of %s names its leading 0', async (text) => {
  await expect(read(write(`jute.maxbuffer=${text}`))).rejects.toThrow(
    `jute.maxbuffer=${text} has a leading 0, which means octal in Java. Remove the 0`,
  )
})

test.each([
  ['1073741824', 2 ** 30],
  ['2147483647', 2 ** 31 - 1],
  ['+4194304', 2 ** 22],
  ['0x40000000', 2 ** 30],
  ['0X7FFFFFFF', 2 ** 31 - 1],
  ['020000000', 2 ** 22],
])('the limit %s means the same to commands as to a server', async (text, value) => {
  const flags = `-Djute.maxbuffer=${text}`
  writeFileSync(join(folder, 'limit.cfg'), 'dataDir=./data')
  const { config } = readLocalConfig('./limit.cfg', new FakeEnvironment({ JVMFLAGS: flags }, folder))
  expect(config?.juteMaxBuffer).toBe(value)
  for (const name of ['JVMFLAGS', 'CLIENT_JVMFLAGS', 'JAVA_TOOL_OPTIONS'])
    expect(await read(null, { [name]: flags })).toEqual({ maxPacketBytes: value })
  expect(await read(write(`jute.maxbuffer=${text} `))).toEqual({ maxPacketBytes: value })
})

test.each([
  ['08000', 8000],
  ['030000', 30_000],
  ['+500', 500],
  ['2147483647', 2 ** 31 - 1],
])('zookeeper.request.timeout=%s is a decimal number, as in Java', async (text, requestTimeoutMs) => {
  expect(await read(write(`zookeeper.request.timeout=${text} `))).toEqual({ requestTimeoutMs })
  expect(await read(null, { CLIENT_JVMFLAGS: `-Dzookeeper.request.timeout=${text}` })).toEqual({ requestTimeoutMs })
})

test.each(['0x1000', '#1000', '1e3', '1.5', '30s', '99999999999999999999'])(
  'zookeeper.request.timeout=%s is refused, as in Java',
  async (text) => {
    await expect(read(write(`zookeeper.request.timeout=${text}`))).rejects.toThrow(
      `zookeeper.request.timeout must be a whole decimal number of up to 64 bits, such as 30000, not ${text}`,
    )
  },
)

test.each(['0', '-1', '2147483648'])('jute.maxbuffer=%s is refused with its range', async (text) => {
  await expect(read(write(`jute.maxbuffer=${text}`))).rejects.toThrow(`must be from 1 to 2147483647 bytes, not ${text}`)
})

test.each(['-1', '9223372036854775807'])('zookeeper.request.timeout=%s means no timeout', async (text) => {
  expect(await read(write(`zookeeper.request.timeout=${text}`))).toEqual({})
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
    message: expect.stringMatching(/^jaas\.conf: there is no section Missing; the file has Client, Other\n\w+ sets -D/),
    exitCode: 2,
  })
  writeFileSync(join(folder, 'jaas.conf'), 'Server {};')
  expect(await userOf()).toBeNull()
})

test.each([
  ['true', true, false],
  ['TRUE', true, false],
  ['False', false, false],
  ['no', false, true],
  ['yes', false, true],
  ['', false, true],
])('zookeeper.sasl.client=%s logs in: %s, as in Java', async (text, hasLogin, isWarned) => {
  writeFileSync(join(folder, 'bob.conf'), `Client { ${MODULE} username="bob" password="secret"; };`)
  const environment = new FakeEnvironment({ CLIENT_JVMFLAGS: '-Djava.security.auth.login.config=bob.conf' }, folder)
  const { sasl } = await readClientConfiguration(write(`zookeeper.sasl.client=${text}`), environment)
  expect(sasl !== undefined).toBe(hasLogin)
  expect(environment.stderr.includes(`zookeeper.sasl.client=${text} counts as false`)).toBe(isWarned)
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
  ['\xff\xfe#\0\n\0zookeeper.client.secure = true', 'bad.properties, line 2: the file starts in UTF-16'],
  ['\njava.security.auth.login.config=C:\\users\\jaas.conf', 'bad.properties, line 2: after a backslash'],
])('%j does not let the shell connect without TLS or login', async (text, message) => {
  writeFileSync(join(folder, 'bad.properties'), text, 'latin1')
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
])('%j is refused, because it may ask for TLS', async (text) => {
  writeFileSync(join(folder, 'unclear'), text, 'latin1')
  await expect(read('unclear')).rejects.toMatchObject({ exitCode: 2, message: expect.stringContaining('secure') })
})

test.each([
  '-Dzookeeper.ssl.trustStore.location=ca.pem',
  'zookeeper.client.secure=true\n  -Dzookeeper.ssl.trustStore.location=ca.pem',
  'export CLIENT_JVMFLAGS="-Xmx1g -Dzookeeper.ssl.trustStore.location=ca.pem"',
  '-Djute.maxbuffer=5 \\\n -Dzookeeper.ssl.trustStore.location=ca.pem',
])('the TLS flag in the file %j is refused', async (text) => {
  const message = expect.stringContaining('Write zookeeper.ssl.trustStore.location=... on a line of its own, without -D')
  await expect(read(write(text))).rejects.toMatchObject({ exitCode: 2, message })
  expect(await read(write('# -Dzookeeper.ssl.trustStore.location=ca.pem'))).toEqual({})
})

test('a malformed secure setting is reported with its location, and other uses of the word are ignored', async () => {
  await expect(read(write('a=b', 'set zookeeper.client.secure=true'))).rejects.toThrow('client.properties, line 2, mentions')
  await expect(read(null, { JVMFLAGS: '-Dzookeeper.client.secure' })).rejects.toThrow('JVMFLAGS mentions secure')
  const harmless = ['# zookeeper.client.secure=true', 'secureClientPort=2281', 'a=/etc/client-secure', 'client.secure=false']
  expect(await read(write(...harmless), { JVMFLAGS: '-Dcookie.secure=true' })).toEqual({})
  expect(await read(write('zookeeper.client.secure=true', 'zookeeper.client.secure=false'))).toEqual({})
})
