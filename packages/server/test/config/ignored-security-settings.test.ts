import { expect, test } from 'vitest'
import { configEntries, configEntryByKey } from '../../src/config/config-table.ts'
import { catchConfigError, type LoadedConfig, linesAt, load } from './config-fixtures.ts'

const PLAIN = 'dataDir=/d\nclientPort=2181\n'
const TLS = `${PLAIN}secureClientPort=2281\nssl.keyStore.location=/key.pem\n`
const ENSEMBLE = `${PLAIN}initLimit=5\nsyncLimit=2\nserver.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n`
const HTTPS = `${PLAIN}admin.forceHttps=true\nssl.quorum.keyStore.location=/key.pem\n`
const BASES = { PLAIN, TLS, ENSEMBLE, HTTPS }

/** `added` holds lines for the file and `-D` flags, separated by spaces. */
function start(base: string, added: string) {
  const items = added.split(' ')
  const flags = items.filter((item) => item.startsWith('-D')).map((flag) => flag.slice(2).split('='))
  const text = BASES[base as keyof typeof BASES] + items.filter((item) => !item.startsWith('-D')).join('\n')
  return load(text, { properties: Object.fromEntries(flags), files: { '/d/myid': '1' } })
}

test.each([
  ['TLS', 'ssl.truststore.location=/ca.pem', 'write ssl.trustStore.location, or remove it'],
  ['TLS', 'ssl.trustStore.location=/a ssl.server.trustStore.locaton=/b', 'write ssl.server.trustStore.location'],
  ['TLS', 'ssl.clientAuth=none ssl.client.auth=need', 'write ssl.clientAuth'],
  ['TLS', 'zookeeper.ssl.crl=true', 'write ssl.crl'],
  ['TLS', 'ssl.server.allowedSubjects=alice', 'does not know that setting'],
  ['TLS', 'ssl.client.trustStore.location=/ca.pem', 'does not know that setting'],
  ['TLS', 'ssl.clientAuth=want -Dzookeeper.ssl.server.clientAuth=need', 'write -Dzookeeper.ssl.clientAuth'],
  ['TLS', 'ssl.clientAuth=want zookeeper.ssl.clientAuth=required', 'write ssl.clientAuth'],
  ['TLS', 'ssl.clientAuth=none zookeeper.ssl.clientAuth=requested', 'write ssl.clientAuth'],
  ['TLS', 'zookeeper.ssl.enabledProtocols=TLSv1.3', 'write ssl.enabledProtocols'],
  ['PLAIN', 'acl.inherit=/app/a zookeeper.acl.inherit=/app', 'write acl.inherit'],
  ['PLAIN', 'history.retention=7d', 'write history.retain'],
  ['PLAIN', 'history.retain=1d history.retention=7d', 'write history.retain'],
  ['PLAIN', 'history.retain=3M', 'would count as minutes, not months: write 3m for minutes'],
  ['PLAIN', 'history.diskShare=70%', 'would count as 0.2: write a fraction'],
  ['PLAIN', 'autopurge.setAsideRetainDays=90d', 'must be a whole number'],
  ['PLAIN', 'waitForRestore=true', 'write awaitRestore'],
  ['PLAIN', '-Dzookeeper.awaitRestore=maybe', 'would count as false'],
  ['ENSEMBLE', 'quorum.password=x', 'write quorum.auth.password'],
  ['ENSEMBLE', 'quorum.auth.password=', 'quorum.auth.password is empty'],
  ['TLS', '-Dssl.trustStore.location=/ca.pem', 'write -Dzookeeper.ssl.trustStore.location'],
  ['TLS', '-Djavax.net.ssl.trustStore=/ca.jks', 'set ssl.trustStore.location'],
  ['TLS', 'ssl.context.supplier.class=org.example.Context', 'set ssl.trustStore.location'],
  ['TLS', '-Dcom.sun.net.ssl.checkRevocation=true', 'set ssl.crl=true'],
  ['TLS', 'ssl.hostnameVerification=ture', 'would count as false'],
  ['PLAIN', 'enforce.auth.enabled=yes', 'would count as false'],
  ['PLAIN', 'sessionRequireClientSaslAuth=true', 'write sessionRequireClientSASLAuth'],
  ['PLAIN', '-Dzookeper.enforce.auth.enabled=true', 'write -Dzookeeper.enforce.auth.enabled'],
  ['PLAIN', '-Djava.security.auth.login.conf=/jaas.conf', 'write -Djava.security.auth.login.config'],
  ['PLAIN', 'requireSASL=true', 'does not know that setting'],
  ['PLAIN', 'ssl.enabled=true', 'does not know that setting'],
  ['PLAIN', 'admin.auth.required=true', 'does not know that setting'],
  ['PLAIN', 'admin.forceHTTPS=true', 'write admin.forceHttps'],
  ['PLAIN', 'secureClientport=2281', 'write secureClientPort'],
  [
    'PLAIN',
    'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider metricsProvider.httpsport=7001',
    'write metricsProvider.httpsPort',
  ],
  ['PLAIN', 'sasl.allowAnonymous=false', 'does not know that setting'],
  ['PLAIN', 'sasl.disabled=false', 'does not know that setting'],
  ['TLS', 'ssl.quorum.authProvider=custom', 'does not know that setting'],
  ['TLS', 'ssl.clientAuth=want ssl.truststore.location=/ca.pem', 'write ssl.trustStore.location'],
  ['HTTPS', 'admin.needClientAuth=true -Djavax.net.ssl.trustStore=/ca.jks', 'set ssl.quorum.trustStore.location'],
  ['HTTPS', 'admin.needClientAuth=true -Dcom.sun.net.ssl.checkRevocation=true', 'set ssl.quorum.crl=true'],
  ['ENSEMBLE', 'ssl.quorum=true', 'write sslQuorum'],
  ['ENSEMBLE', '-Dzookeeper.sslQuorum=true', 'write sslQuorum in the configuration file'],
  ['ENSEMBLE', 'quorum.auth.serverRequiresSasl=true', 'write quorum.auth.serverRequireSasl'],
])('a %s server with %s does not start', (base, added, remedy) => {
  expect(catchConfigError(() => start(base, added))).toMatchObject({ exitCode: 2, cause: expect.stringContaining(remedy) })
})

test.each([
  ['TLS', 'ssl.clientauth=need'],
  [
    'TLS',
    'zookeeper.ssl.clientAuth=required ssl.client.auth=requested -Dzookeeper.ssl.server.clientAuth=need ssl.needClientAuth=true',
  ],
  ['TLS', 'ssl.clientAuth=required zookeeper.ssl.clientAuth=need'],
  ['TLS', 'zookeeper.ssl.protocol=TLSv1.2 zookeeper.ssl.enabledProtocols=TLSv1.3,TLSv1.2 zookeeper.secureClientPort=2281'],
  ['TLS', 'ssl.protocol=TLSv1.3 zookeeper.ssl.enabledProtocols=TLSv1.3'],
  ['PLAIN', 'zookeeper.skipACL=false zookeeper.allowSaslFailedClients=no zookeeper.client.portUnification=off'],
  ['PLAIN', 'sessionRequireClientSASLAuth=true zookeeper.enforce.auth.enabled=true zookeeper.enforce.auth.schemes=sasl'],
  ['PLAIN', 'enforce.auth.enabled=true enforce.auth.schemes=sasl zookeeper.sessionRequireClientSASLAuth=true'],
  ['PLAIN', 'acl.inherit=/ zookeeper.acl.inherit=/app history.retain=7d history.retention=24'],
  ['PLAIN', 'console.enabled=false zookeeper.console.edit.enabled=false'],
  ['PLAIN', 'admin.serverAddress=127.0.0.1 zookeeper.admin.serverAddress=localhost'],
  ['PLAIN', 'awaitRestore=no awaitrestore=false history.retention=0 autopurge.setAsideRetainDays=090 memoryLimit=8G'],
  ['ENSEMBLE', 'quorum.auth.password=x -Dzookeeper.quorum.auth.serverRequireSasl=true active=true'],
  ['TLS', 'ssl.clientauth=none ssl.hostnameverification=false ssl.keystore.type=PEM ssl.sslprovider=JDK ssl.key.password=x'],
  ['TLS', 'ssl.trustStore.location=/a zookeeper.ssl.trustStore.location=/a'],
  ['TLS', 'ssl.trustStore.location=/a -Djavax.net.ssl.trustStore=/b'],
  ['TLS', '-Dzookeeper.client.secure=true -Dzookeeper.sasl.client=false -Dzookeeper.sasl.clientconfig=Other'],
  ['TLS', '-Dcom.sun.management.jmxremote.ssl=true -Djava.security.krb5.conf=/k -Dkafka.ssl.trustStore.location=/a'],
  ['TLS', 'ssl.server.allowedSubjects= ssl.crl=no'],
  ['PLAIN', 'ssl.truststore.location=/ca.pem ssl.server.allowedSubjects=alice sslquorum=true'],
  ['PLAIN', 'jaasLoginRenew=3600000 quorum.auth.learner.loginContext=QuorumLearner'],
  ['PLAIN', 'sessionRequireClientSaslAuth=false skipAcl=yes DigestAuthenticationProvider.superdigest=x'],
  ['PLAIN', 'backup.ssl.enabled=true author=me classLoader=x snapCuont=5 -Dzookeeper.security.logger=INFO'],
  ['PLAIN', 'ssl.enabled=false -Dzookeeper.sasl.enabled=false -Dzookeeper.sasl.disable=true admin.auth.enabled=no'],
  ['TLS', '-Dzookeeper.ssl.crl.enable=false ssl.server.clientAuth=none'],
  ['TLS', 'ssl.keyStore.keyPassword=x ssl.quorum.key.password=x ssl.keyStore.alias=zk ssl.quorum.authProvider=x509'],
  ['TLS', 'ssl.clientAuth=none ssl.truststore.location=/ca.pem zookeeper.ssl.crl=true'],
  ['TLS', 'ssl.server.trustStore.location=/a ssl.truststore.location=/b'],
  ['HTTPS', '-Djavax.net.ssl.trustStore=/ca.jks'],
  ['HTTPS', 'admin.needClientAuth=true ssl.quorum.trustStore.location=/a -Djavax.net.ssl.trustStore=/b'],
  ['ENSEMBLE', 'sslQuorum=true -Dzookeeper.sslQuorum=true'],
  ['ENSEMBLE', 'portUnification=true ssl.quorum.keyStore.location=/k ssl.quorum.trustStore.location=/a'],
  ['PLAIN', 'admin.disable=false bindAddress=0.0.0.0'],
  ['PLAIN', 'admin.disable=true admin.enableServer=false bindAddress=::1 clientPortAddress=::1'],
  ['PLAIN', 'acl.inherit=/a acl.inherit=/'],
  ['PLAIN', 'acl.inherit= acl.inherit=/a acl.inherit=/b,/a'],
  ['PLAIN', 'admin.httpVersion=11 audit.impl.class=org.example.Logger admin.idleTimeOut=5 admin.serverport=9090'],
  ['PLAIN', 'admin.enableServer=false admin.serverAdress=127.0.0.1 admin.snapshot.enable=false'],
])('a %s server with %s starts, because it is no more open than intended', (base, added) => {
  expect(start(base, added).config.clientPort).toBe(2181)
})

test('a misspelt address does not stop a member whose server.N line has the same address', () => {
  const text = `${ENSEMBLE.replace('clientPort=2181', 'clientPortAdress=10.0.0.1')}server.1=a:2888:3888;10.0.0.1:2181`
  expect(load(text, { files: { '/d/myid': '1' } }).config.clientPortAddress).toBe('10.0.0.1')
})

test('requireClientAuthScheme causes a warning that names the effective setting', () => {
  expect(linesAt(start('PLAIN', 'requireClientAuthScheme=sasl').log, 'warn')).toEqual([
    expect.stringContaining('To require a login, set sessionRequireClientSASLAuth=true'),
  ])
})

test('the refusal names the key and its file, but not its value', () => {
  const { cause } = catchConfigError(() => start('PLAIN', 'console.pasword=s3cret'))
  expect(cause).toContain('console.pasword in /srv/conf/zoo.cfg would have no effect')
  expect(cause).not.toContain('s3cret')
})

const warningsOf = (base: string, added: string) =>
  linesAt(start(base, added).log, 'warn').filter((line) => /protects? nothing/.test(line))
test('one refusal names every line that asks for a protection in vain', () => {
  const lines =
    'audit.enabled=true clientPortAdress=127.0.0.1 listenOnIPv4Only=yes admin.needClientAuth=true enforce.auth.schemes=digest acl.inherit=/a acl.inherit=/b/*'
  expect(catchConfigError(() => start('PLAIN', lines)).cause?.split('\n')).toEqual(
    [
      'write audit.enable',
      'write clientPortAddress',
      'would count as false',
      'admin.needClientAuth protects nothing',
      'enforce.auth.schemes protects nothing',
      'takes /b/* as',
      'keep one line',
    ].map((text) => expect.stringContaining(text)),
  )
})

const PROMETHEUS = 'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider'

test.each([
  ['PLAIN', 'acl.inherit=/other,/app/*', 'takes /app/* as the name of one node'],
  ['PLAIN', 'acl.inherit=/tenant-[0-9]', 'takes /tenant-[0-9] as'],
  ['PLAIN', 'acl.inherit=/app:/kafka', 'takes /app:/kafka as'],
  ['PLAIN', 'acl.inherit=/$APP', 'takes /$APP as'],
  ['PLAIN', 'enforce.auth.schemes=digest', 'enforce.auth.enabled is not true'],
  ['PLAIN', 'enforce.auth.enabled=true enforce.auth.schemes=digest,ip', 'every client has the scheme ip'],
  ['PLAIN', 'admin.needClientAuth=true', 'Set admin.forceHttps=true'],
  ['PLAIN', `${PROMETHEUS} metricsProvider.ssl.keyStore.location=/k`, 'Set metricsProvider.httpsPort'],
  ['TLS', 'ssl.clientAuth=none ssl.crl=true', 'ssl.crl protects nothing: ssl.clientAuth is none'],
  ['TLS', 'ssl.clientHostnameVerification=true ssl.hostnameVerification=false', 'ssl.hostnameVerification is false'],
  ['ENSEMBLE', 'ssl.quorum.keyStore.location=/k', 'Set sslQuorum=true'],
  ['ENSEMBLE', 'sslQuorum=true ssl.quorum.clientAuth=none ssl.quorum.clientHostnameVerification=true', 'clientAuth is none'],
  ['PLAIN', 'audit.enable=yes', 'would count as false'],
  ['PLAIN', 'listenOnIPv4Only=1', 'would count as false'],
  ['PLAIN', 'admin.enabled=false', 'write admin.enableServer'],
  ['PLAIN', 'admin.enableserver=no', 'write admin.enableServer'],
  ['PLAIN', 'admin.disable=true', 'write admin.enableServer=false'],
  ['PLAIN', 'disableAdminServer=yes', 'write admin.enableServer=false'],
  ['PLAIN', '-Dzookeeper.admin.disableServer=true', 'write -Dzookeeper.admin.enableServer=false'],
  ['PLAIN', 'admin.snapshot.disabled=true', 'write admin.snapshot.enabled=false'],
  ['PLAIN', 'console.disable=true', 'write console.enabled=false'],
  ['PLAIN', 'bindAddress=127.0.0.1', 'write clientPortAddress'],
  ['PLAIN', 'listenAddress=10.0.0.1', 'write clientPortAddress'],
  ['PLAIN', 'autocreate=false', 'write db.autocreate'],
  ['ENSEMBLE', '-Dzookeeper.db.autoCreate=false', 'write -Dzookeeper.db.autocreate'],
  ['PLAIN', 'aclInherit=/', 'write acl.inherit'],
  ['PLAIN', 'inheritAcl=true', 'write acl.inherit'],
  ['PLAIN', 'acl.inherit=/a acl.inherit=/b', 'would count: acl.inherit=/a and acl.inherit=/b'],
  ['PLAIN', 'acl.inherit=/ acl.inherit=/b', 'keep one line'],
  ['PLAIN', 'acl.inherit=/a acl.inherit=', 'keep one line'],
  ['ENSEMBLE', 'ssl.quorum.protocol=TLSv1.2 ssl.quorum.trustStore.location=/a', 'Set sslQuorum=true'],
  ['PLAIN', 'auditLog.enabled=true', 'write audit.enable'],
  ['PLAIN', 'clientAddress=10.0.0.1', 'write clientPortAddress'],
  ['PLAIN', '-Dzookeeper.clientPortAddress=127.0.0.1', 'write clientPortAddress in the configuration file'],
])('a %s server with %s does not start, because the protection is not in effect', (base, added, remedy) => {
  expect(catchConfigError(() => start(base, added))).toMatchObject({ exitCode: 2, cause: expect.stringContaining(remedy) })
})

test.each([
  ['clientPortAddress', '127.0.0.1', '0.0.0.0'],
  ['secureClientPortAddress', '[::1]', '[::]'],
  ['admin.serverAddress', 'localhost', '0.0.0.0'],
  ['metricsProvider.httpHost', '127.0.0.1', '::'],
  ['admin.enableServer', 'false', 'true'],
  ['admin.snapshot.enabled', 'false', 'true'],
  ['admin.restore.enabled', 'false', 'true'],
  ['admin.history.enabled', 'false', 'true'],
  ['console.enabled', 'false', 'true'],
  ['audit.enable', 'true', 'false'],
  ['acl.inherit', '/', ''],
  ['acl.inherit', '/app', ''],
  ['listenOnIPv4Only', 'true', 'false'],
  ['db.autocreate', 'false', 'true'],
  ['datadir.autocreate', 'false', 'true'],
])('a misspelt %s stops the start with %s, but not with %s or beside the right line', (key, closed, open) => {
  const dropped = Array.from({ length: key.length }, (_, index) => key.slice(0, index) + key.slice(index + 1))
  const typos = [...dropped, key.toUpperCase(), `${key}d`, `zookeeper.${key}`]
  for (const typo of typos) {
    expect(catchConfigError(() => start('TLS', `${PROMETHEUS} ${typo}=${closed}`)).cause, typo).toContain(`write ${key}`)
    expect(start('TLS', `${PROMETHEUS} ${typo}=${open}`).config.clientPort).toBe(2181)
    expect(start('TLS', `${PROMETHEUS} ${typo}=${closed} ${key}=${closed}`).config.clientPort).toBe(2181)
  }
})

test.each([
  ['PLAIN', 'acl.inherit=/app skipACL=yes', 'acl.inherit protects nothing: skipACL=yes'],
  [
    'PLAIN',
    'ssl.keyStore.location=/k ssl.clientAuth=need',
    'ssl.keyStore.location, ssl.clientAuth protect nothing: no client port',
  ],
  ['PLAIN', 'enforce.auth.schemes=digest enforce.auth.enabled=false', 'enforce.auth.enabled is not true'],
  ['PLAIN', 'admin.needClientAuth=true admin.portUnification=true', 'Set admin.forceHttps=true'],
  ['ENSEMBLE', 'ssl.quorum.keyStore.location=/k sslQuorum=false', 'Set sslQuorum=true'],
  ['ENSEMBLE', 'ssl.quorum.hostnameVerification=true', 'Set sslQuorum=true'],
  ['ENSEMBLE', 'ssl.quorum.protocol=TLSv1.2 ssl.quorum.keyStore.location=', 'Set sslQuorum=true'],
  ['ENSEMBLE', 'quorum.auth.enableSasl=true', 'quorum.auth.serverRequireSasl=true'],
  ['ENSEMBLE', 'quorum.auth.password=x quorum.auth.enableSasl=false', 'Remove the quorum.auth lines that say false'],
  ['ENSEMBLE', 'quorum.auth.password=x quorum.auth.serverRequireSasl=false', 'quorum.auth.password protects nothing'],
])('a %s server with %s starts, and warns that it has no effect', (base, added, warning) => {
  expect(warningsOf(base, added)).toEqual([expect.stringContaining(warning)])
})

test.each([
  ['PLAIN', 'acl.inherit=/app,/app/*,/a.b-c_d@e:1'],
  ['PLAIN', 'ssl.clientAuth=none ssl.quorum.keyStore.location=/k quorum.auth.enableSasl=true admin.needClientAuth=false'],
  ['TLS', 'ssl.trustStore.location=/ca.pem ssl.crl=true ssl.clientHostnameVerification=true'],
  ['HTTPS', 'admin.needClientAuth=true ssl.quorum.trustStore.location=/a'],
  ['ENSEMBLE', 'admin.forceHttps=true ssl.quorum.keyStore.location=/k'],
  ['ENSEMBLE', 'quorum.auth.enableSasl=true quorum.auth.learnerRequireSasl=true quorum.auth.serverRequireSasl=true'],
])('a %s server with %s has no such warning', (base, added) => {
  expect(warningsOf(base, added)).toEqual([])
})

/** An archive with tracing, so that each strict setting is in use. */
const ARCHIVE = {
  'server.4': 'd:0:3888:observer',
  archive: 'true',
  'autopurge.purgeInterval': '1',
  'history.retain': '1',
  'tracing.endpoint': 'http://collector:4318',
}
const STRICT_VALUES: Readonly<Record<string, string>> = {
  'history.retain': '7d',
  'history.diskShare': '0.7',
  'autopurge.setAsideRetainDays': '90',
  'tracing.pathDepth': '0',
}

test.each(configEntries.filter(({ isStrict }) => isStrict))('no slip in $key weakens it in silence', async ({ key, type }) => {
  const others = Object.entries(ARCHIVE).flatMap(([name, value]) => (name === key ? [] : `${name}=${value}\n`))
  const loadWith = (line: string) => load(`${ENSEMBLE}${others.join('')}${line}`, { files: { '/d/myid': '4' } }).config
  const value = STRICT_VALUES[key] ?? 'true'
  const intended = loadWith(`${key}=${value}`).report.values.get(key)?.value
  expect(intended).toEqual(expect.any(String))
  const words = type === 'boolean' ? ['yes', 'on', '1', 'TRUE', 'ture', 'maybe'] : []
  const values = [...words, `"${value}"`, `${value};`, `${value} # for now`, `${value} ; for now`, '$VALUE']
  const keys = [key.toUpperCase(), key.toLowerCase(), key.slice(0, -1), `${key}s`, `zookeeper.${key}`, key.replace('.', '_')]
  for (const line of [...values.map((each) => `${key}=${each}`), ...keys.map((each) => `${each}=${value}`)]) {
    const outcome = await Promise.try(loadWith, line).then(
      ({ report }) => report.values.get(key)?.value,
      (error: Error) => String(error.cause),
    )
    if (outcome !== intended) expect(outcome, line).toMatch(RegExp(`ConfigError.*${key}`, 's'))
  }
})

const SWITCHES = configEntries.filter(({ type, isField }) => type === 'boolean' && !isField).map(({ key }) => key)

test.each([...SWITCHES, 'history.diskShare', 'tracing.pathDepth'])(
  'an empty %s counts as not set, in a line or a flag',
  (key) => {
    const { property, defaultText } = configEntryByKey(key) ?? {}
    const base =
      'secureClientPort=2281 ssl.keyStore.location=/k tracing.endpoint=http://collector:4318 -Djava.net.preferIPv4Stack=true'
    const settingsOf = ({ config }: LoadedConfig) => ({ ...config, configText: '', fileProperties: null, systemProperties: null })
    const unset = start('ENSEMBLE', base)
    for (const empty of property ? [`${key}=`, `-D${property}=`] : [`${key}=`]) {
      const loaded = start('ENSEMBLE', `${base} ${empty}`)
      expect(settingsOf(loaded)).toEqual(settingsOf(unset))
      const added = linesAt(loaded.log, 'warn').filter((line) => !linesAt(unset.log, 'warn').includes(line))
      expect(added).toEqual(defaultText === 'true' ? [expect.stringContaining('the default is true')] : [])
    }
  },
)

test('an empty line does not override a flag', () => {
  expect(start('PLAIN', 'awaitRestore= -Dzookeeper.awaitRestore=true').config.awaitsRestore).toBe(true)
})

test.each([
  'quorum.auth.password',
  'clientPort',
  'secureClientPort',
  'history.retain',
  'autopurge.setAsideRetainDays',
  'history.journal',
  'archive',
  'sslQuorum',
])('an empty %s stops the start', (key) => {
  expect(catchConfigError(() => start('ENSEMBLE', `${key}=`)).cause).toContain(key)
})

test('a TLS port without any key store stays closed beside a plain port, with a warning', () => {
  for (const more of ['ssl.keyStore.location=', 'ssl.keyStore.password=x', 'ssl.quorum.keyStore.location=/k sslQuorum=true']) {
    const { config, log } = start('ENSEMBLE', `secureClientPort=2281 secureClientPortAddress=::1 ${more}`)
    expect(config).toMatchObject({ clientPort: 2181, secureClientPort: null })
    expect(linesAt(log, 'warn')).toEqual([expect.stringContaining('The TLS port 2281 stays closed')])
  }
})

test.each([
  'clientPort=0',
  'clientPort=2281',
  'ssl.keyStore.location=/missing',
  'ssl.keystore.location=/k',
  'ssl.keyStroe.location=/k',
  'zookeeper.ssl.keyStore.location=/k',
  'ssl.client.keyStore.location=/k',
  '-Djavax.net.ssl.keyStore=/k',
])('a TLS port is kept with %s, so that a missing key stops the start', (added) => {
  expect(start('PLAIN', `secureClientPort=2281 ${added}`).config.secureClientPort).toBe(2281)
})
