import { describe, expect, test } from 'vitest'
import { chooseContainerLayout, planContainerSetup } from '../../src/container/container-plan.ts'
import { ContainerEnvVariables } from '../../src/container/env-variables.ts'

type Texts = Readonly<Record<string, string>>

interface Machine {
  readonly mounts?: readonly string[]
  readonly data?: readonly string[]
  readonly used?: readonly string[]
  readonly files?: Texts
}

const BITNAMI = '/bitnami/zookeeper/data'
const CONFLUENT = ['/var/lib/zookeeper/data', '/var/lib/zookeeper/log'] as const

function plan(given: Texts, { mounts = [], data = [], used = [], files = {} }: Machine = {}) {
  const variables = new ContainerEnvVariables({ ZOO_DATA_DIR: '/data', ZOO_DATA_LOG_DIR: '/datalog', ...given }, (path) => {
    const text = files[path]
    if (text === undefined) throw Object.assign(new Error(path), { code: 'ENOENT' })
    return text
  })
  const placement = chooseContainerLayout(variables, {
    mountPoints: ['/', '/data', ...mounts],
    hasData: (path) => data.includes(path),
    wasUsed: (path) => [...data, ...used].includes(path),
  })
  const setup = planContainerSetup(placement, variables)
  return {
    ...setup,
    place: [placement.style.name, placement.dataDir, placement.dataLogDir],
    settings: Object.fromEntries(setup.settings),
    log: setup.notes.join('\n'),
  }
}

function serversOf(given: Texts): string[] {
  return Object.entries(plan(given).settings).flatMap(([key, value]) =>
    /^(server|group|weight)\./.test(key) ? `${key}=${value}` : [],
  )
}

describe('the style and the directories', () => {
  const PORT = { ZOOKEEPER_CLIENT_PORT: '2181' }
  const ANONYMOUS = { ALLOW_ANONYMOUS_LOGIN: 'yes' }
  const [DATA, LOG] = CONFLUENT
  const INNER = `${DATA}/log`
  const OURS = ['/data', '/datalog']
  test.each<[string, Texts, Machine, string[]]>([
    ['nothing', {}, {}, ['official', '/data', '/datalog']],
    ["only Bitnami's volume", {}, { mounts: ['/bitnami'] }, ['bitnami', BITNAMI, BITNAMI]],
    ["Bitnami's volume and stray variables", { ...PORT, ZOO_MY_ID: '1' }, { data: [BITNAMI] }, ['bitnami', BITNAMI, BITNAMI]],
    ["Bitnami's variable without a volume", ANONYMOUS, {}, ['bitnami', '/data', '/datalog']],
    ["Bitnami's own volume for logs", { ZOO_DATA_LOG_DIR: '/wal' }, { data: [BITNAMI, '/wal'] }, ['bitnami', BITNAMI, '/wal']],
    ["Bitnami's logs in our usual place", {}, { data: [BITNAMI, '/datalog'] }, ['bitnami', BITNAMI, '/datalog']],
    ["Bitnami's directory by name", { ...ANONYMOUS, ZOO_DATA_DIR: BITNAMI }, { data: [BITNAMI] }, ['bitnami', BITNAMI, BITNAMI]],
    ["Confluent's new volumes", { ...PORT, ...ANONYMOUS }, { mounts: CONFLUENT }, ['confluent', ...CONFLUENT]],
    ["Confluent's data", PORT, { data: CONFLUENT }, ['confluent', ...CONFLUENT]],
    ['a directory that the user names', { ...PORT, ZOO_DATA_DIR: '/x' }, { mounts: CONFLUENT }, ['confluent', '/x', '/datalog']],
    ['our id beside stray variables', { ...PORT, ...ANONYMOUS, ZOO_MY_ID: '1' }, {}, ['official', '/data', '/datalog']],
    ['our data beside another volume', {}, { data: ['/data', BITNAMI] }, ['official', '/data', '/datalog']],
    [
      "our variable with Confluent's path",
      { ZOO_DATA_DIR: CONFLUENT[0] },
      { data: [CONFLUENT[0]] },
      ['official', CONFLUENT[0], '/datalog'],
    ],
    ["Confluent's volume for snapshots alone", PORT, { mounts: [DATA] }, ['confluent', DATA, INNER]],
    [
      'the same with a later volume for logs',
      PORT,
      { mounts: CONFLUENT, data: [DATA], used: [INNER] },
      ['confluent', DATA, INNER],
    ],
    ["Confluent's volume for logs alone", PORT, { mounts: [LOG] }, ['confluent', ...OURS]],
    ['one volume above both', PORT, { mounts: ['/var/lib/zookeeper'] }, ['confluent', ...CONFLUENT]],
    ['a tree without writes', PORT, { data: [DATA], used: [LOG] }, ['confluent', ...CONFLUENT]],
    [
      'our tree without writes',
      { ...PORT, ZOO_DATA_DIR: DATA },
      { data: [DATA], used: ['/datalog'] },
      ['confluent', DATA, '/datalog'],
    ],
    ['a stray single server', { ZOO_MY_ID: '1', ZOOKEEPER_SERVERS: 'server.1=zk:2888:3888' }, {}, ['official', ...OURS]],
    ['a stray list of a client', { ZOO_MY_ID: '1', ZOOKEEPER_SERVERS: 'a:2181,b:2181' }, {}, ['official', ...OURS]],
    ['the same without an id', { ZOOKEEPER_SERVERS: 'a:2181,b:2181' }, {}, ['confluent', ...OURS]],
    ['added lines and a protection', { ZOO_CFG_EXTRA: 'a=1', ZOOKEEPER_SECURE_CLIENT_PORT: '1' }, {}, ['confluent', ...OURS]],
    ['added lines and a stray variable', { ZOO_CFG_EXTRA: 'a=1', ...PORT }, {}, ['official', ...OURS]],
    ['a named style', { TSKEEPER_IMAGE_STYLE: 'official' }, { mounts: ['/bitnami'] }, ['official', '/data', '/datalog']],
  ])('%s', (_what, given, machine, place) => {
    expect(plan(given, machine).place).toEqual(place)
  })

  test.each<[Texts, Machine, string]>([
    [PORT, { mounts: [DATA], data: [DATA] }, LOG],
    [PORT, { mounts: CONFLUENT, data: [DATA] }, LOG],
    [{ ZOO_DATA_LOG_DIR: '/wal' }, { data: [BITNAMI] }, '/wal'],
  ])('snapshots without their logs stop the start: %j %j', (given, machine, logs) => {
    expect(() => plan(given, machine)).toThrow(`their transaction logs are not in ${logs},`)
  })

  test('the log mentions existing data that the server does not use', () => {
    expect(plan({}, { data: ['/data', BITNAMI] }).log).toContain(`uses /data, not the data in ${BITNAMI}`)
  })

  test('the service variables that Kubernetes adds are ignored', () => {
    const links = Object.fromEntries(
      ['ZOO', 'ZOO_CFG', 'ZOO_TLS', 'ZOOKEEPER', 'ZOOKEEPER_CLIENT', 'ZOOKEEPER_ADMIN_SERVER', 'KAFKA'].flatMap((service) => [
        [`${service}_PORT`, 'tcp://10.0.0.1:2181'],
        [`${service}_SERVICE_HOST`, '10.0.0.1'],
        [`${service}_SERVICE_PORT_TCP_CLIENT`, '2181'],
        [`${service}_PORT_2181_TCP_PORT`, '2181'],
      ]),
    )
    for (const given of [{}, { ZOO_SERVERS: 'server.1=a:1:2' }, { ZOO_SERVER_ID: '1' }, { ZOOKEEPER_SERVER_ID: '1' }])
      expect(plan({ ...links, ...given })).toEqual(plan(given))
  })
})

describe("the official image's servers", () => {
  test.each<[Texts, string | undefined]>([
    [{ ZOO_SERVERS: 'server.1=a:1:2', ZOO_PORT: '2182' }, 'clientPort=2182'],
    [{ ZOO_SERVERS: 'server.1=a:1:2 server.2=b:1:2;2181' }, 'clientPort=2181'],
    [{ ZOO_SERVERS: 'server.1=a:1:2 server.2=b:1:2;2182', ZOO_MY_ID: '2' }, undefined],
    [{ ZOO_SERVERS: 'server.1=a:1:2', ZOO_CFG_EXTRA: 'secureClientPort=2281' }, undefined],
    [{ ZOO_PORT: '2182' }, undefined],
  ])('for the variables %j, the added clientPort line is %s', (given, line) => {
    expect(plan(given).lines.find((text) => text.startsWith('clientPort'))).toBe(line)
  })

  test("use another image's id variable if the official one is unset", () => {
    expect(plan({ ZOO_SERVERS: 'server.1=a:1:2;3 server.2=b:1:2;3', ZOO_SERVER_ID: '2' }).id).toBe('2')
  })
})

describe("Bitnami's variables", () => {
  test.each<[string, string[]]>([
    [
      'a:1:2,0.0.0.0:1:2; [::1]:1:2:observer',
      ['server.1=a:1:2;2000', 'server.2=0.0.0.0:1:2;2000', 'server.3=[::1]:1:2:observer;2000'],
    ],
    ['a:1:2::4 b:1:2:observer::7 ', ['server.4=a:1:2;2000', 'server.7=b:1:2:observer;2000']],
    ['a:1:2::1', []],
  ])('ZOO_SERVERS=%s', (list, lines) => {
    expect(serversOf({ ZOO_SERVERS: list, ZOO_PORT_NUMBER: '2000' })).toEqual(lines)
  })

  test('have the defaults of that image', () => {
    expect(plan({ ZOO_SERVER_ID: '1' }).settings).toEqual({
      dataDir: '/data',
      dataLogDir: '/datalog',
      clientPort: '2181',
      tickTime: '2000',
      initLimit: '10',
      syncLimit: '5',
      maxSessionTimeout: '40000',
      '4lw.commands.whitelist': 'srvr, mntr',
    })
  })

  const VOLUME = { mounts: ['/bitnami'] }
  test.each<[Texts, Machine, string[]]>([
    [{}, VOLUME, ['admin.enableServer=false']],
    [{ ZOO_ENABLE_AUTH: 'yes', ZOO_SERVER_USERS: 'a', ZOO_SERVER_PASSWORDS: 'b' }, {}, ['admin.enableServer=false']],
    [{ ZOO_ENABLE_ADMIN_SERVER: 'yes' }, VOLUME, ['admin.serverAddress=127.0.0.1']],
    [{ ZOO_ENABLE_ADMIN_SERVER: 'yes', ZOO_ADMIN_SERVER_ADDRESS: '0.0.0.0' }, VOLUME, []],
    [{ ALLOW_ANONYMOUS_LOGIN: 'yes' }, {}, ['admin.enableServer=false']],
    [{ ZOO_ENABLE_ADMIN_SERVER: 'yes' }, {}, ['admin.serverAddress=127.0.0.1']],
  ])('the variables %j and the volumes %j produce the admin server settings %j', (given, machine, lines) => {
    expect(plan(given, machine).lines).toEqual(lines)
  })

  test('keep a login file and name rules for Kerberos', () => {
    const { settings, logins, lines } = plan({
      ZOO_ENABLE_AUTH: 'yes',
      ZOO_ENABLE_QUORUM_AUTH: 'yes',
      JVMFLAGS: '-Djava.security.auth.login.config=/kerberos/jaas.conf',
      ZOO_CFG_security_auth_to_local: 'RULE:[2:$1] DEFAULT',
    })
    expect(logins).toEqual([])
    expect(lines).toEqual(['admin.enableServer=false'])
    expect(settings).toMatchObject({
      sessionRequireClientSASLAuth: 'true',
      'quorum.auth.serverRequireSasl': 'true',
      'security.auth_to_local': 'RULE:[2:$1] DEFAULT',
    })
  })

  test('configure TLS, quorum authentication and arbitrary keys, also from files', () => {
    const { settings, logins, log } = plan(
      {
        ZOO_TLS_CLIENT_ENABLE: 'TRUE',
        ZOO_TLS_CLIENT_KEYSTORE_FILE: '/key.jks',
        ZOO_TLS_CLIENT_KEYSTORE_PASSWORD_FILE: '/secret',
        ZOO_TLS_CLIENT_TRUSTSTORE_FILE: '/trust.jks',
        ZOO_ENABLE_QUORUM_AUTH: '1',
        ZOO_QUORUM_SERVER_USERS: 'a,b',
        ZOO_QUORUM_SERVER_PASSWORDS: 'x,hidden',
        ZOO_QUORUM_LEARNER_USER: 'b',
        ZOO_QUORUM_LEARNER_PASSWORD_FILE: '/secret',
        ZOO_RECONFIG_ENABLED: 'yes',
        ZOO_CFG_audit_enable: 'true',
        ZOO_HEAP_SIZE: '1024',
        ZOO_CLIENT_PASSWORD: 'hidden',
      },
      { files: { '/secret': 'hidden\n' } },
    )
    expect(settings).toMatchObject({
      secureClientPort: '3181',
      'ssl.keyStore.location': '/key.jks',
      'ssl.keyStore.password': 'hidden',
      'ssl.trustStore.location': '/trust.jks',
      'quorum.auth.serverRequireSasl': 'true',
      reconfigEnabled: 'true',
      'audit.enable': 'true',
    })
    expect(logins.join()).toMatch(
      /^QuorumServer .*user_a="x"\s+user_b="hidden";.*QuorumLearner .*username="b"\s+password="hidden";/s,
    )
    expect(log).toBe('These variables have no effect (style bitnami): ZOO_CLIENT_PASSWORD, ZOO_HEAP_SIZE')
  })
})

describe("Confluent's variables", () => {
  test('produce numbered keys for servers, groups and weights', () => {
    const lists = { ZOOKEEPER_SERVERS: 'a:1:2; b:1:2;', ZOOKEEPER_GROUPS: '1:2', ZOOKEEPER_WEIGHTS: '1;0' }
    expect(serversOf({ ZOOKEEPER_SERVER_ID: '2', ...lists })).toEqual([
      'server.1=a:1:2',
      'server.2=b:1:2',
      'group.1=1:2',
      'weight.1=1',
      'weight.2=0',
    ])
  })

  test.each([
    ['4LW_COMMANDS_WHITELIST', '4lw.commands.whitelist'],
    ['AUTOPURGE_SNAP_RETAIN_COUNT', 'autopurge.snapRetainCount'],
    ['ADMIN_COMMAND_URL', 'admin.commandURL'],
    ['SKIP_ACL', 'skipACL'],
    ['X509_AUTHENTICATION_PROVIDER_SUPER_USER', 'X509AuthenticationProvider.superUser'],
    ['CLIENT_PORT_UNIFICATION', 'client.portUnification'],
    ['SSL_QUORUM', 'sslQuorum'],
    ['SSL_KEYSTORE_LOCATION', 'ssl.keyStore.location'],
    ['SSL_QUORUM_TRUSTSTORE_PASSWORD', 'ssl.quorum.trustStore.password'],
    ['SSL_QUORUM_CIPHER_SUITES', 'ssl.quorum.ciphersuites'],
    ['SSL_OCPS', 'ssl.ocsp'],
  ])('ZOOKEEPER_%s is %s', (name, key) => {
    expect(plan({ [`ZOOKEEPER_${name}`]: 'x' }).settings[key]).toBe('x')
  })

  test('open no plain client port if only a secure one is set', () => {
    expect(plan({ ZOOKEEPER_SECURE_CLIENT_PORT: '2182' }).settings).not.toHaveProperty('clientPort')
  })

  test("can be combined with the official image's variables", () => {
    const { settings } = plan({ ZOOKEEPER_CLIENT_PORT: '2181', ZOO_SYNC_LIMIT: '9', ZOO_ADMINSERVER_ENABLED: 'false' })
    expect(settings).toMatchObject({ syncLimit: '9', 'admin.enableServer': 'false' })
  })
})

test.each<[Texts, string]>([
  [{ ZOO_SERVERS: 'a:2888' }, 'ZOO_SERVERS has "a:2888": write all servers as host:2888:3888'],
  [{ ZOO_SERVERS: 'a:1:2::1,b:1:2' }, 'ZOO_SERVERS has "b:1:2"'],
  [{ ZOO_SERVERS: 'a:1:2::1,b:1:2::1' }, 'ZOO_SERVERS has "b:1:2::1"'],
  [{ ZOO_ENABLE_AUTH: 'on' }, 'ZOO_ENABLE_AUTH is "on": write yes or no'],
  [{ ZOO_ENABLE_AUTH: 'yes', ZOO_SERVER_USERS: 'a', ZOO_SERVER_PASSWORDS: 'hidden hidden' }, 'ZOO_SERVER_PASSWORDS has 2'],
  [{ ZOO_SERVER_PASSWORDS_FILE: 'hidden' }, 'ZOO_SERVER_PASSWORDS_FILE cannot be read (ENOENT)'],
  [{ ALLOW_ANONYMOUS_LOGIN: 'no' }, 'needs ZOO_ENABLE_AUTH=yes'],
  [{ ZOO_TLS_QUORUM_ENABLE: 'true', ZOO_TLS_QUORUM_KEYSTORE_FILE: '/k' }, 'needs ZOO_TLS_QUORUM_TRUSTSTORE_FILE'],
  [{ ZOOKEEPER_SSL_KEYSTORE_PASSWORD: 'hidden\nskipACL=yes' }, 'ZOOKEEPER_SSL_KEYSTORE_PASSWORD has several lines'],
  [{ ZOOKEEPER_SERVERS: 'a:1:2;b:1:2' }, 'needs ZOOKEEPER_SERVER_ID'],
  [{ ZOOKEEPER_SERVERS: 'a:1:2;b:1:2' }, 'set TSKEEPER_IMAGE_STYLE=official'],
  [{ ZOOKEEPER_SERVERS: 'a:1:2,b:1:2', ZOOKEEPER_SERVER_ID: '1' }, 'put one ; between'],
  [{ ZOOKEEPER_SERVER_ID: 'zk-0' }, 'ZOOKEEPER_SERVER_ID is "zk-0"'],
  [{ ZOOKEEPER_SSL_CONTEXT_SUPPLIER_CLASS: 'a.B' }, 'names a Java class'],
  [{ ZOO_MY_ID: '1', ZOO_ENABLE_AUTH: 'yes' }, 'would ignore ZOO_ENABLE_AUTH'],
  [{ ZOO_MY_ID: '1', ALLOW_ANONYMOUS_LOGIN: 'no' }, 'would ignore ALLOW_ANONYMOUS_LOGIN'],
  [{ ZOO_SERVER_ID: '1', ZOOKEEPER_SECURE_CLIENT_PORT: '2182' }, 'would ignore ZOOKEEPER_SECURE_CLIENT_PORT'],
  [{ TSKEEPER_IMAGE_STYLE: 'other' }, 'write official, bitnami or confluent'],
])('%j stops the start, and the message has no password', (given, message) => {
  expect(() => plan(given)).toThrow(message)
  expect(() => plan(given)).not.toThrow('hidden')
})

test("with an explicit style, another image's variables are logged instead of refused", () => {
  expect(plan({ TSKEEPER_IMAGE_STYLE: 'official', ZOO_ENABLE_AUTH: 'yes' }).log).toContain(
    'no effect (style official): ZOO_ENABLE_AUTH',
  )
})

test("with an explicit style, only another image's variables are exempt from the check for protections", () => {
  const given = { TSKEEPER_IMAGE_STYLE: 'bitnami', ZOO_TLS_CLIENT_ENABLED: 'yes', ZOOKEEPER_SSL_QUORUM: 'true' }
  expect([...plan(given).ignored]).toEqual([['ZOO_TLS_CLIENT_ENABLED', 'yes']])
})

test("Kafka's variables in a shared environment are logged, and do not stop the start", () => {
  const login = { KAFKA_OPTS: '-Djava.security.auth.login.config=/j' }
  const store = { ZOOKEEPER_SSL_CLIENT_ENABLE: 'true', ZOOKEEPER_SSL_KEYSTORE_PASSWORD: 'x' }
  for (const given of [login, { ...login, ZOO_MY_ID: '1' }, { ...login, ...store, ZOO_MY_ID: '1' }])
    expect(plan(given).log).toContain('no effect (style official): KAFKA_OPTS')
  const ofClient = `${login.KAFKA_OPTS} -Dzookeeper.sasl.client.canonicalize.hostname=true`
  expect(plan({ KAFKA_OPTS: ofClient }).log).toContain('no effect (style official): KAFKA_OPTS')
  const ofServer = `${login.KAFKA_OPTS} -Dzookeeper.requireClientAuthScheme=sasl`
  expect(plan({ KAFKA_OPTS: ofServer }).exported.get('SERVER_JVMFLAGS')).toBe(ofServer)
  expect(plan(login, { files: { '/j': '' } }).exported.get('SERVER_JVMFLAGS')).toBe(login.KAFKA_OPTS)
  expect(plan({ ...login, ZOOKEEPER_CLIENT_PORT: '2181' }).exported.get('SERVER_JVMFLAGS')).toBe(login.KAFKA_OPTS)
})
