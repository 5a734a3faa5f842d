import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { expect, onTestFinished, test } from 'vitest'
import { localMember } from '../../src/config/local-member.ts'
import type { ServerConfig } from '../../src/config/server-config.ts'
import { catchConfigError, linesAt, load, loadPath, loadProperties } from './config-fixtures.ts'

const MINIMAL = 'dataDir=/var/lib/zookeeper\nclientPort=2181\n'
const ENSEMBLE = `${MINIMAL}initLimit=5\nsyncLimit=2\nserver.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n`
const MYID = '/var/lib/zookeeper/myid'

const SAMPLE = `# The number of milliseconds of each tick
tickTime=2000
# ticks for the first synchronization
initLimit=10
# ticks of silence
syncLimit=5
# do not use /tmp for real
dataDir=/tmp/zookeeper
clientPort=2181
#maxClientCnxns=60
#autopurge.snapRetainCount=3
`

test('the sample file is read', () => {
  const { config } = load(SAMPLE)
  expect(config).toMatchObject({
    tickTimeMs: 2000,
    initLimit: 10,
    syncLimit: 5,
    clientPort: 2181,
    dataDir: '/tmp/zookeeper',
    maxClientCnxns: 60,
  })
  expect(config).toMatchObject({ configPath: '/srv/conf/zoo.cfg', configText: SAMPLE, isDistributed: false, membership: null })
})

test('tickTime is read, and the session timeouts are derived from it', () => {
  expect(load(`${MINIMAL}tickTime=500\n`).config).toMatchObject({
    tickTimeMs: 500,
    minSessionTimeoutMs: 1000,
    maxSessionTimeoutMs: 10000,
  })
  expect(load(MINIMAL).config).toMatchObject({ tickTimeMs: 3000, minSessionTimeoutMs: 6000, maxSessionTimeoutMs: 60000 })
})

test('initLimit and syncLimit are read', () => {
  expect(load(`${MINIMAL}initLimit=10\nsyncLimit=5\n`).config).toMatchObject({ initLimit: 10, syncLimit: 5 })
})

test('a data directory below /tmp causes a warning', () => {
  expect(linesAt(load(SAMPLE).log, 'warn')).toEqual([expect.stringContaining('/tmp/zookeeper is below /tmp')])
  expect(linesAt(load(MINIMAL).log, 'warn')).toEqual([])
})

test('clientPort is read and its address logged', () => {
  const { config, log } = load(`${MINIMAL}clientPortAddress=127.0.0.1\n`)
  expect(config).toMatchObject({ clientPort: 2181, clientPortAddress: '127.0.0.1' })
  expect(linesAt(log, 'info')).toContain('clientPortAddress is 127.0.0.1:2181')
})

test('no address, or 0.0.0.0, means all addresses', () => {
  expect(load(MINIMAL).config.clientPortAddress).toBe('')
  expect(load(`${MINIMAL}clientPortAddress=0.0.0.0\n`).config.clientPortAddress).toBe('')
  expect(linesAt(load(MINIMAL).log, 'info')).toContain('clientPortAddress is 0.0.0.0:2181')
})

test('no clientPort means no listener, and 0 means any free port unless there is a TLS port', () => {
  expect(load('dataDir=/d\n').config.clientPort).toBeNull()
  expect(load('dataDir=/d\nclientPort=0\n').config.clientPort).toBe(0)
  expect(load('dataDir=/d\nclientPort=0\nsecureClientPort=2281\n').config.clientPort).toBeNull()
})

test('maxClientCnxns is read', () => {
  expect(load(`${MINIMAL}maxClientCnxns=7\n`).config.maxClientCnxns).toBe(7)
})

test('autopurge.snapRetainCount below 3 is raised to 3 with a warning', () => {
  const { config, log } = load(`${MINIMAL}autopurge.snapRetainCount=1\n`)
  expect(config.autopurgeSnapRetainCount).toBe(3)
  expect(linesAt(log, 'warn')).toEqual(['Invalid autopurge.snapRetainCount: 1. Defaulting to 3'])
  expect(load(`${MINIMAL}autopurge.snapRetainCount=5\n`).config.autopurgeSnapRetainCount).toBe(5)
})

test('autopurge.purgeInterval is in hours and defaults to 0', () => {
  expect(load(`${MINIMAL}autopurge.purgeInterval=1\n`).config.autopurgePurgeIntervalHours).toBe(1)
  expect(load(MINIMAL).config.autopurgePurgeIntervalHours).toBe(0)
})

test('dataLogDir defaults to dataDir', () => {
  expect(load(`${MINIMAL}dataLogDir=/log\n`).config).toMatchObject({ dataDir: '/var/lib/zookeeper', dataLogDir: '/log' })
  expect(load(MINIMAL).config.dataLogDir).toBe('/var/lib/zookeeper')
})

test('two or more voting servers form an ensemble', () => {
  const { config } = load(`${ENSEMBLE}server.4=d:1:2:observer;2181\n`, { files: { [MYID]: '4\n' } })
  expect(config).toMatchObject({ isDistributed: true, myId: 4, peerRole: 'observer' })
  expect([...(config.membership?.members.keys() ?? [])]).toEqual([1, 2, 3, 4])
})

test('an ensemble without myid is refused with exit code 2', () => {
  const { exitCode, cause } = catchConfigError(() => load(ENSEMBLE))
  expect(exitCode).toBe(2)
  expect(cause).toBe(
    'myid file is missing: write the id of this server, the N of its line server.N, into /var/lib/zookeeper/myid',
  )
})

test('a standalone server needs no myid', () => {
  expect(load(MINIMAL).config.myId).toBeNull()
})

test('id 0 is valid if there is a server.0', () => {
  const { config } = load(`${ENSEMBLE}server.0=z:1:2\n`, { files: { [MYID]: '0' } })
  expect(localMember(config).addresses[0]?.host).toBe('z')
})

test('an id without a server line is refused', () => {
  const { config } = load(ENSEMBLE, { files: { [MYID]: '9' } })
  expect(catchConfigError(() => localMember(config))).toMatchObject({
    exitCode: 1,
    message: expect.stringMatching(
      /^My id 9 not in the peer list: \/srv\/conf\/zoo.cfg names the servers 1, 2, 3 .* add its line, server.9=.* Never give it the id of another/,
    ),
  })
})

test('each of three servers on one host has its own ports and directories', () => {
  const servers = 'server.1=localhost:2287:3387\nserver.2=localhost:2288:3388\nserver.3=localhost:2289:3389\n'
  const configs = [1, 2, 3].map((id) => {
    const text = `tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=/zk${id}/data\nclientPort=${2181 + id}\ndataLogDir=/zk${id}/logs\n\n${servers}`
    return load(text, { files: { [`/zk${id}/data/myid`]: `${id}\n` } }).config
  })
  expect(configs.map((config) => config.clientPort)).toEqual([2182, 2183, 2184])
  expect(configs.map((config) => config.dataLogDir)).toEqual(['/zk1/logs', '/zk2/logs', '/zk3/logs'])
  expect(configs.map((config) => localMember(config).addresses[0]?.electionPort)).toEqual([3387, 3388, 3389])
  expect(configs.every((config) => config.isDistributed)).toBe(true)
})

// The error messages of Apache's server, each with exit code 2.
test.each<[string, string]>([
  ['dataDir=/d\nclientPort=abc', 'For input string: "abc"'],
  ['dataDir=/d\nmaxClientCnxns=2 # x', 'For input string: "2 #(hidden)"'],
  ['dataDir=/d\ntickTime=', 'For input string: ""'],
  ['dataDir=/d\ntickTime=99999999999', 'For input string: "99999999999"'],
  ['dataDir=/d\ntickTime=2.5', 'For input string: "2.5"'],
  ['dataDir=/d\ntickTime=0x10', 'For input string: "0x10"'],
  ['clientPort=2181', 'dataDir is not set'],
  ['dataDir=', 'dataDir is not set'],
  ['dataDir=/d\ntickTime=0', 'tickTime is not set'],
  ['dataDir=/d\nminSessionTimeout=5000\nmaxSessionTimeout=4000', 'minSessionTimeout must not be larger than maxSessionTimeout'],
  ['dataDir=/d\ntickTime=2000\nmaxSessionTimeout=3000', 'minSessionTimeout must not be larger than maxSessionTimeout'],
  ['dataDir=/d\nsyncEnabled=yes', "Invalid option yes for syncEnabled. Choose 'true' or 'false.'"],
  ['dataDir=/d\nreconfigEnabled=1', "Invalid option 1 for reconfigEnabled. Choose 'true' or 'false.'"],
  ['dataDir=/d\nlocalSessionsEnabled=', "Invalid option  for localSessionsEnabled. Choose 'true' or 'false.'"],
  ['dataDir=/d\nelectionAlg=2', 'Invalid electionAlg value. Only 3 is supported.'],
  ['dataDir=/d\npeerType=foo', 'Unrecognised peertype: foo'],
  ['dataDir=/d\nclientPortAddress=127.0.0.1', 'clientPortAddress is set but clientPort is not set'],
  ['dataDir=/d\nsecureClientPortAddress=127.0.0.1', 'secureClientPortAddress is set but secureClientPort is not set'],
  ['dataDir=/d\nclientPort=70000', 'port out of range:70000'],
  [
    'dataDir=/d\nquorum.auth.serverRequireSasl=true',
    'quorum.auth.enableSasl is disabled, so cannot enable quorum.auth.serverRequireSasl',
  ],
  [
    'dataDir=/d\nquorum.auth.learnerRequireSasl=true',
    'quorum.auth.enableSasl is disabled, so cannot enable quorum.auth.learnerRequireSasl',
  ],
  [
    'dataDir=/d\nquorum.auth.enableSasl=true\nquorum.auth.serverRequireSasl=true',
    'quorum.auth.learnerRequireSasl is disabled, so cannot enable quorum.auth.serverRequireSasl',
  ],
  ['dataDir=/d\nmetricsProvider.className=foo.Bar', 'metrics provider class was not found'],
  ['dataDir=/d\nfoo=\\u00zz', 'Malformed \\uxxxx encoding.'],
  ['dataDir=/d\nstandaloneEnabled=false', 'standaloneEnabled = false then number of participants should be >0'],
  ['dataDir=/d\nserver.1=a:1:2:observer', 'Observers w/o participants is an invalid configuration'],
  ['dataDir=/d\nserver.1=a:1:2:observer\nserver.2=b:1:2', 'Observers w/o quorum is an invalid configuration'],
  ['dataDir=/d\nserver.1=a:1:2\nserver.2=b:1:2\nsyncLimit=5', 'initLimit is not set'],
  ['dataDir=/d\nserver.1=a:1:2\nserver.2=b:1:2\ninitLimit=5', 'syncLimit is not set'],
  ['dataDir=/d\nserver.1=a:1:2\nserver.2=b:1:2\ninitLimit=5\nsyncLimit=5', 'myid file is missing'],
  ['dataDir=/d\nserver.1=a:1', 'a:1 does not have the form server_config or server_config;client_config where'],
  ['dataDir=/d\nserver.1=127.0.0.1:x:2', 'Address unresolved: 127.0.0.1:x'],
  ['dataDir=/d\nserver.x=127.0.0.1:1:2', 'For input string: "x"'],
  ['dataDir=/d\nserver.1=a:2:2', 'Client and election port must be different! Please update the configuration file on server.1'],
  ['dataDir=/d\nserver.1=a:1:2|b:1:2', 'Multiple address feature is disabled, but multiple addresses were specified for sid 1'],
  ['dataDir=/d\nserver.1=a:1:2\ngroup.1=1\ngroup.2=1', 'Server 1is in multiple groups'],
])('exit code 2 for %j: %s', (text, cause) => {
  const refused = catchConfigError(() => load(text))
  expect(refused).toMatchObject({ exitCode: 2, message: 'Error processing /srv/conf/zoo.cfg' })
  expect(refused.cause.slice(0, cause.length)).toBe(cause)
  // Apache's message is followed by our remedy.
  expect(refused.cause.length).toBeGreaterThan(cause.length + 10)
})

// As in Apache's server, an invalid value for a system property falls back to the default.
test.each<[string, Partial<ServerConfig>, string]>([
  [
    'snapCount=many',
    { snapCount: 100000 },
    'snapCount=many in /srv/conf/zoo.cfg must be a whole number (transactions), for example snapCount=100000. Using the default, 100000',
  ],
  ['snapCount=99999999999', { snapCount: 100000 }, 'Using the default, 100000'],
  ['snapCount=1000 # often', { snapCount: 100000 }, 'Using the default, 100000'],
  [
    'maxCnxns=-1',
    { maxCnxns: 0 },
    'must be a whole number of at least 0 (connections), for example maxCnxns=0. Using the default, 0',
  ],
  ['largeRequestMaxBytes=0', { largeRequestMaxBytes: 104857600 }, 'Using the default, 104857600'],
  ['globalOutstandingLimit=0', { globalOutstandingLimit: 1 }, 'Invalid globalOutstandingLimit: 0. Defaulting to 1'],
  [
    'connectionDropIncrease=half',
    { connectionDropIncrease: 0.02 },
    'must be a number from 0 to 1, for example 0.02. Using the default, 0.02',
  ],
  ['connectionDropIncrease=1.5', { connectionDropIncrease: 0.02 }, 'Using the default, 0.02'],
  ['forceSync=NO', { forceSync: true }, 'forceSync=NO in /srv/conf/zoo.cfg counts as yes: write yes or no'],
  ['forceSync=false', { forceSync: true }, 'forceSync=false in /srv/conf/zoo.cfg counts as yes: write yes or no'],
  ['skipACL=true', { skipAcl: false }, 'skipACL=true in /srv/conf/zoo.cfg counts as no: write yes or no'],
  [
    'snapshot.compression.method=gzip',
    { snapshotCompression: 'none' },
    'snapshot.compression.method=gzip in /srv/conf/zoo.cfg must be one of: gz, snappy, CHECKED. It has no effect',
  ],
])("%s causes only a warning, because Apache's server accepts it", (line, expected, warning) => {
  const { config, log } = load(`${MINIMAL}${line}\n`)
  expect(config).toMatchObject(expected)
  expect(linesAt(log, 'warn').join('\n')).toContain(warning)
})

test.each<[string, Partial<ServerConfig>]>([
  ['preAllocSize=0', { preAllocSizeKb: 0 }],
  ['snapCount=0x100', { snapCount: 256 }],
  ['snapCount=0100', { snapCount: 64 }],
  ['snapshotSizeFactor=0.33f', {}],
  ['connectionDropIncrease=5e-1d', { connectionDropIncrease: 0.5 }],
  ['fsync.warningthresholdms=-1', { fsyncWarningThresholdMs: -1 }],
  ['minSessionTimeout=-2', { minSessionTimeoutMs: -2 }],
  ['clientPortListenBacklog=-2', { clientPortListenBacklog: -2 }],
  ['autopurge.purgeInterval=-1', { autopurgePurgeIntervalHours: -1 }],
  ['autopurge.purgeInterval=30m', { autopurgePurgeIntervalHours: 0.5 }],
  ['history.retain=1h30m', { historyRetainHours: 1.5 }],
  ['autopurge.purgeInterval=2D', { autopurgePurgeIntervalHours: 48 }],
])('%s is accepted as written', (line, expected) => {
  const { config, log } = load(`${MINIMAL}${line}\n`)
  expect(config).toMatchObject(expected)
  expect(linesAt(log, 'warn')).toEqual([])
})

test('the error for a missing file names it', () => {
  expect(catchConfigError(() => loadPath('/srv/conf/nope.cfg', {}))).toMatchObject({
    exitCode: 2,
    message: 'Error processing /srv/conf/nope.cfg',
    cause: expect.stringMatching(/^\/srv\/conf\/nope\.cfg file is missing/),
  })
})

test('an invalid myid is refused, even for a standalone server', () => {
  expect(catchConfigError(() => load(MINIMAL, { files: { [MYID]: 'one\n' } })).cause).toMatch(/^serverid one is not a number/)
  expect(catchConfigError(() => load(MINIMAL, { files: { [MYID]: '' } })).cause).toMatch(/^serverid {2}is not a number/)
})

test('only the first line of myid counts', () => {
  expect(load(MINIMAL, { files: { [MYID]: '7\nrest' } }).config.myId).toBe(7)
  expect(load(MINIMAL, { files: { [MYID]: '7\r\n' } }).config.myId).toBe(7)
})

test('IPv6 addresses may be written in brackets everywhere', () => {
  const { config } = load(
    'dataDir=/d\nclientPort=1\nclientPortAddress=[::1]\nsecureClientPort=2\nsecureClientPortAddress=[fe80::1]\n' +
      'admin.serverAddress=[::2]\nmetricsProvider.httpHost=[::3]\nssl.keyStore.location=/key.pem\n',
  )
  expect(config).toMatchObject({ clientPortAddress: '::1', secureClientPortAddress: 'fe80::1' })
  expect(config.admin.address).toBe('::2')
  expect(config.metricsEndpoint.host).toBe('::3')
  expect(load('dataDir=/d\nclientPort=1\nclientPortAddress=[::]\n').config.clientPortAddress).toBe('')
})

test('a directory may have a non-ASCII name, and is also found under the misdecoded name that Java creates', () => {
  const text = Buffer.from('dataDir=/srv/donn\u00e9es\nclientPort=1\n').toString('latin1')
  expect(load(text).config.dataDir).toBe('/srv/donn\u00e9es')
  const misread = { '/srv/donn\u00c3\u00a9es/version-2/snapshot.0': '' }
  const { config, log } = load(text, { files: misread })
  expect(config.dataDir).toBe('/srv/donn\u00c3\u00a9es')
  expect(linesAt(log, 'warn')).toEqual([expect.stringMatching(/^The data of \/srv\/donn\u00e9es are in /)])
  expect(load(text, { files: { ...misread, '/srv/donn\u00e9es/version-2/snapshot.0': '' } }).config.dataDir).toBe(
    '/srv/donn\u00e9es',
  )
})

test.each([
  ['dataDir=/d # here', 'dataDir=/d #(hidden)', 'the text from # on is a part of the value. A comment needs a line of its own'],
  ['dataDir=/d#here', 'dataDir=/d#here', 'the text from # on is a part of the value. A comment needs a line of its own'],
  ['dataDir="/d"', 'dataDir="/d"', 'the quotes are a part of the value. Remove them'],
  ...['/d  (snapshots, myid)', '/d snapshots', '/d / not /tmp', '/d ; see a/b', '/d (was /old)'].map((path) => [
    `dataDir=${path}`,
    `dataDir=${path}`,
    'the text after the blank is a part of the path. A comment needs a line of its own',
  ]),
  ...['$HOME/d', '~/d', '%APPDATA%/d'].map((path) => [
    `dataDir=${path}`,
    `dataDir=${path}`,
    'variables and ~ are not expanded. Write the path itself',
  ]),
  ['dataDir=/d;', 'dataDir=/d;', 'the last character is a part of the path. Remove it'],
])('%s is used as written, with a warning that explains the likely mistake', (line, shown, reason) => {
  const { config, log } = load(`${line}\nssl.keyStore.password=a #1\n`)
  expect(config.dataDir).toContain(line.slice('dataDir='.length))
  expect(linesAt(log, 'warn')).toContain(`${shown} in /srv/conf/zoo.cfg: ${reason}`)
  expect(log.lines.join('\n')).not.toContain('#1')
})

test('relative paths start at the working directory, and cause a warning unless they begin with a dot', () => {
  const { config, log } = load('dataDir=data\ndataLogDir=./logs\n')
  expect(config).toMatchObject({ dataDir: '/srv/data', dataLogDir: '/srv/logs' })
  expect(linesAt(log, 'warn')).toEqual(["data is relative. Prepend ./ to indicate that you're sure!"])
})

test('a relative configuration path works, with a warning', () => {
  const given = { files: { '/srv/zoo.cfg': MINIMAL } }
  const { config, log } = loadPath('zoo.cfg', given)
  expect(log.lines.slice(0, 2)).toEqual([
    'info Reading configuration from: zoo.cfg',
    "warn zoo.cfg is relative. Prepend ./ to indicate that you're sure!",
  ])
  expect(config.configPath).toBe('/srv/zoo.cfg')
  expect(linesAt(loadPath('./zoo.cfg', given).log, 'warn')).toEqual([])
})

test("a single listed server runs standalone and logs Apache's error message", () => {
  const { config, log } = load(`${MINIMAL}server.1=a:1:2\n`)
  expect(config.isDistributed).toBe(false)
  expect(linesAt(log, 'error')).toEqual(['Invalid configuration, only one server specified (ignoring)'])
})

test('one listed server with standaloneEnabled=false is an ensemble', () => {
  const text = `${MINIMAL}standaloneEnabled=false\ninitLimit=5\nsyncLimit=2\nserver.1=a:1:2\n`
  expect(load(text, { files: { [MYID]: '1' } }).config.isDistributed).toBe(true)
})

test.each([
  [2, 'No server failure will be tolerated. You need at least 3 servers.'],
  [4, 'Non-optimal configuration, consider an odd number of servers.'],
])('%d voting servers cause a warning', (count, warning) => {
  const servers = Array.from({ length: count }, (_, index) => `server.${index + 1}=host${index}:1:2\n`).join('')
  const { log } = load(`${MINIMAL}initLimit=5\nsyncLimit=2\n${servers}`, { files: { [MYID]: '1' } })
  expect(linesAt(log, 'warn')).toEqual([warning])
})

test('the role in the list wins over peerType', () => {
  const { config, log } = load(`${ENSEMBLE}peerType=observer\n`, { files: { [MYID]: '1' } })
  expect(config.peerRole).toBe('participant')
  expect(linesAt(log, 'warn')).toEqual([
    "Peer type from servers list (PARTICIPANT) doesn't match peerType (OBSERVER). Defaulting to servers list.",
  ])
})

test('the server line alone can set the client port, even for a single server', () => {
  const { config } = load('dataDir=/d\nserver.1=localhost:2888:3888;2181\n', { files: { '/d/myid': '1' } })
  expect(config).toMatchObject({ clientPort: 2181, clientPortAddress: '', isDistributed: false })
  const bound = load('dataDir=/d\nserver.1=localhost:2888:3888;127.0.0.1:2181\n', { files: { '/d/myid': '1' } })
  expect(bound.config).toMatchObject({ clientPort: 2181, clientPortAddress: '127.0.0.1' })
})

test('the TLS client port may be set in the server line, and must agree with the main file', () => {
  const files = { '/d/myid': '1' }
  const line = 'dataDir=/d\nserver.1=localhost:2888:3888;2181;127.0.0.1:2281\n'
  expect(load(line, { files }).config).toMatchObject({
    clientPort: 2181,
    secureClientPort: 2281,
    secureClientPortAddress: '127.0.0.1',
  })
  const alone = load('dataDir=/d\nserver.1=localhost:2888:3888;;2281\n', { files })
  expect(alone.config).toMatchObject({ clientPort: null, secureClientPort: 2281, secureClientPortAddress: '' })
  expect(load(`${line}secureClientPort=2281\nssl.keyStore.location=/key.pem\n`, { files }).config).toMatchObject({
    secureClientPort: 2281,
  })
  expect(catchConfigError(() => load(`${line}secureClientPort=2282\n`, { files })).cause).toMatch(
    /secure client address for this server \(id = 1\) in static config file is .*: remove secureClientPort and secureClientPortAddress/,
  )
})

test('the client port may be set in both places if they agree', () => {
  const text = 'dataDir=/d\nclientPort=2181\nserver.1=localhost:2888:3888;127.0.0.1:2181\n'
  expect(load(text, { files: { '/d/myid': '1' } }).config).toMatchObject({ clientPort: 2181, clientPortAddress: '' })
})

test.each([
  ['server.7=a:1:2;5', '', '0.0.0.0/0.0.0.0:2181', '/0.0.0.0:5'],
  ['server.7=a:1:2;localhost:5', '', '0.0.0.0/0.0.0.0:2181', 'localhost/127.0.0.1:5'],
  ['server.7=a:1:2;127.0.0.1:2181', 'clientPortAddress=127.0.0.2', '/127.0.0.2:2181', '/127.0.0.1:2181'],
])('client ports that differ are refused: %s %s', (line, address, inFile, inLine) => {
  const text = `dataDir=/d\nclientPort=2181\n${line}\n${address}\n`
  expect(catchConfigError(() => load(text, { files: { '/d/myid': '7' } })).cause).toContain(
    `client address for this server (id = 7) in static config file is ${inFile} is different from client address found in dynamic file: ${inLine}`,
  )
})

test('members are read from a dynamic file, whose name ends with the version', () => {
  const files = { '/srv/conf/zoo.cfg.dynamic.100000002': 'server.1=a:1:2;2181\nserver.2=b:1:2\nserver.3=c:1:2', '/d/myid': '1' }
  const text = 'dataDir=/d\ninitLimit=5\nsyncLimit=2\ndynamicConfigFile=/srv/conf/zoo.cfg.dynamic.100000002\n'
  const { config } = load(text, { files })
  expect(config).toMatchObject({ isDistributed: true, clientPort: 2181, lastSeenMembership: null })
  expect(config.membership?.version).toBe(0x100000002)
})

test('a newer proposed membership is read from the .dynamic.next file, which contains its version', () => {
  const files = {
    '/srv/members': 'server.1=a:1:2;2181',
    '/srv/conf/zoo.cfg.dynamic.next': 'server.1=a:1:2;2181\nserver.2=b:1:2\nversion=200000001',
  }
  const { config } = load('dataDir=/d\ndynamicConfigFile=members\n', { files })
  expect(config.membership?.version).toBe(0)
  expect(config.lastSeenMembership?.version).toBe(0x200000001)
  expect(config.lastSeenMembership?.members.size).toBe(2)
})

test.each([
  ['dynamicConfigFile=/nope', 'Error processing /nope'],
  ['dynamicConfigFile=/dynamic.version', "dynamic file shouldn't have version inside"],
  ['dynamicConfigFile=/dynamic.foreign', 'Unrecognised parameter: tickTime'],
  ['dynamicConfigFile=/dynamic.good\nserver.1=a:1:2', 'parameter: server.1 must be in a separate dynamic config file'],
])('%j is refused: %s', (lines, cause) => {
  const files = {
    '/dynamic.version': 'server.1=a:1:2\nversion=5',
    '/dynamic.foreign': 'server.1=a:1:2\ntickTime=5',
    '/dynamic.good': 'server.1=a:1:2',
  }
  const refused = catchConfigError(() => load(`dataDir=/d\n${lines}\n`, { files }))
  expect(refused.exitCode).toBe(2)
  expect(refused.cause.slice(0, cause.length)).toBe(cause)
})

test('the refusal of a copied .next file warns against using it', () => {
  const files = { '/zoo.cfg.dynamic.next': 'server.1=a:1:2\nversion=200000001' }
  const refused = catchConfigError(() => load('dataDir=/d\ndynamicConfigFile=/zoo.cfg.dynamic.next\n', { files }))
  expect(refused.cause).toContain('do not use a copy of a .next file')
})

test('a configuration can be built from keys and values without a file', () => {
  const { config } = loadProperties({ dataDir: './data', clientPort: '2181' })
  expect(config).toMatchObject({ configPath: null, configText: '', dataDir: '/srv/data', clientPort: 2181 })
  expect(catchConfigError(() => loadProperties({}))).toMatchObject({ exitCode: 2, message: 'Error processing the arguments' })
})

test('lists are split at commas and trimmed', () => {
  const { config } = load(
    `${MINIMAL}4lw.commands.whitelist=stat, ruok ,,conf\nenforce.auth.enabled=true\nenforce.auth.schemes=digest,sasl\n`,
  )
  expect(config.fourLetterWordWhitelist).toEqual(['stat', 'ruok', 'conf'])
  expect(config.enforceAuthSchemes).toEqual(['digest', 'sasl'])
})

test('the rest of the settings have the documented defaults', () => {
  expect(load('dataDir=/d\n').config).toMatchObject({
    clientPortListenBacklog: -1,
    maxCnxns: 0,
    sessionlessConnectionTimeoutMs: 10000,
    snapCount: 100000,
    snapSizeLimitKb: 4194304,
    txnLogSizeLimitKb: -1,
    preAllocSizeKb: 65536,
    snapshotCompression: 'none',
    forceSync: true,
    fsyncWarningThresholdMs: 1000,
    juteMaxBuffer: 1048575,
    juteMaxBufferExtraSize: 1048575,
    globalOutstandingLimit: 1000,
    containerCheckIntervalMs: 60000,
    isExtendedTypesEnabled: false,
    fourLetterWordWhitelist: ['srvr'],
    skipAcl: false,
    superDigest: null,
    isDigestAuthEnabled: true,
  })
})

test('the audit log is in the log directory, and an unknown audit class causes a warning', () => {
  expect(load(`${MINIMAL}audit.enable=true\n`).config).toMatchObject({ isAuditEnabled: true, logDirectory: '/srv/logs' })
  const given = { properties: { 'zookeeper.log.dir': '/var/log/zookeeper' } }
  const { config, log } = load(`${MINIMAL}audit.enable=true\naudit.impl.class=org.example.Auditor\n`, given)
  expect(config.logDirectory).toBe('/var/log/zookeeper')
  expect(linesAt(log, 'warn')).toEqual([
    'audit.impl.class=org.example.Auditor: unknown class; the audit log is a file in /var/log/zookeeper',
  ])
})

test('a space in the name of a parent directory causes no warning', () => {
  expect(linesAt(load('dataDir=/Program Files (x86)/data\n').log, 'warn')).toEqual([])
})

test.runIf(process.platform !== 'win32')('dataDir and dataLogDir are merged if they are the same directory', () => {
  const root = mkdtempSync(`${tmpdir()}/tskeeper-names-`)
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const name of ['data/version-2', 'apart/version-2', 'inner']) mkdirSync(`${root}/${name}`, { recursive: true })
  symlinkSync('data', `${root}/link`)
  symlinkSync('../data/version-2', `${root}/inner/version-2`)
  const logsOf = (name: string) => load(`dataDir=${root}/data\ndataLogDir=${root}/${name}\n`).config.dataLogDir
  expect(['link', 'inner', 'apart', 'new'].map(logsOf)).toEqual(['data', 'data', 'apart', 'new'].map((name) => `${root}/${name}`))
})

test.each([
  ['2281', '', null],
  ['127.0.0.1:2281', 'secureClientPortAddress=localhost', null],
  ['2281', 'secureClientPortAddress=10.0.0.1', null],
  ['10.0.0.2:2281', 'secureClientPortAddress=10.0.0.1', 2281],
  ['2181', '', 2181],
])('with secureClientPort=2281, a server line with ;%s and "%s" has the plain port %s', (client, line, clientPort) => {
  const text = ENSEMBLE.replace('clientPort=2181', 'secureClientPort=2281').replace('a:1:2', `a:1:2;${client}`)
  const { config } = load(`${text}${line}\nssl.keyStore.location=/key.pem\n`, { files: { [MYID]: '1' } })
  expect(config).toMatchObject({ clientPort, secureClientPort: 2281 })
})

test('a comment in another encoding does not change which data directory is found', () => {
  const text = 'dataDir=/gr\xc3\xbcn\nclientPort=1\n# ge\xe4ndert\n'
  const written = { '/grün/version-2/log.1': '' }
  const misread = { '/grÃ¼n/version-2/log.1': '' }
  expect(load(text, { files: written }).config.dataDir).toBe('/grün')
  expect(load(text, { files: misread }).config.dataDir).toBe('/grÃ¼n')
  expect(load(text, { files: { ...misread, '/grün/version-2/other': '' } }).config.dataDir).toBe('/grÃ¼n')
  const { config, log } = load(text, { files: { ...written, ...misread } })
  expect(config.dataDir).toBe('/grün')
  expect(linesAt(log, 'warn')).toEqual([expect.stringMatching(/^\/grÃ¼n may also hold data of this server/)])
})
