import { expect, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import {
  type LaunchOptions,
  nodeFlags,
  printLauncherBanner,
  readLaunchSettings,
  serverCommandLine,
  serverOutputPath,
} from '../../src/command/launch-settings.ts'

const NOTHING = { configDirectory: null, configFile: null }

function settings(variables: Record<string, string>, options: Partial<LaunchOptions> = {}) {
  return readLaunchSettings({ ...NOTHING, ...options }, new FakeEnvironment(variables))
}

test('the default configuration is zoo.cfg in ZOOCFGDIR', () => {
  expect(settings({ ZOOCFGDIR: '/etc/zk' }).configPath).toBe('/etc/zk/zoo.cfg')
  expect(settings({ ZOOCFGDIR: '/etc/zk', ZOOCFG: 'other.cfg' }).configPath).toBe('/etc/zk/other.cfg')
})

test('--config wins over the environment', () => {
  expect(settings({ ZOOCFGDIR: '/etc/zk' }, { configDirectory: '/srv' }).configPath).toBe('/srv/zoo.cfg')
})

test('a file name without a slash is resolved in the configuration directory, and other paths are kept', () => {
  expect(settings({ ZOOCFGDIR: '/etc/zk' }, { configFile: 'zoo1.cfg' }).configPath).toBe('/etc/zk/zoo1.cfg')
  expect(settings({ ZOOCFGDIR: '/etc/zk' }, { configFile: './conf/zoo1.cfg' }).configPath).toBe('./conf/zoo1.cfg')
  expect(settings({ ZOOCFGDIR: '/etc/zk' }, { configFile: '/x/zoo1.cfg' }).configPath).toBe('/x/zoo1.cfg')
})

test('the default directories are relative to the launcher scripts', () => {
  expect(settings({ ZOOBINDIR: '/opt/zk/bin' })).toEqual({
    configPath: '/opt/zk/bin/../etc/zookeeper/zoo.cfg',
    logDirectory: '/opt/zk/bin/../logs',
  })
  expect(settings({ ZOOBINDIR: '/opt/zk/bin', ZOO_LOG_DIR: '/var/log/zk' }).logDirectory).toBe('/var/log/zk')
})

test('if stdout and stderr are the same file, the JMX line appears only when a JMX variable is set', () => {
  const lines = (variables: Record<string, string>): string => {
    const environment = new FakeEnvironment(variables)
    environment.hasOneOutput = true
    printLauncherBanner({ configPath: 'zoo.cfg', logDirectory: '' }, environment)
    return environment.stderr
  }
  expect(lines({})).toBe('Using config: zoo.cfg\n')
  expect(lines({ JMXDISABLE: 'true' })).toBe('JMX disabled by user request\nUsing config: zoo.cfg\n')
})

test("the launcher prints the same opening lines as Apache's script", () => {
  const environment = new FakeEnvironment({})
  printLauncherBanner({ configPath: '/opt/zk/bin/../conf/zoo.cfg', logDirectory: '' }, environment)
  expect(environment.stderr).toBe('ZooKeeper JMX enabled by default\nUsing config: /opt/zk/bin/../conf/zoo.cfg\n')
  expect(environment.stdout).toBe('')
})

test.each([
  [{ JMXDISABLE: 'true' }, 'JMX disabled by user request\n'],
  [{ JMXDISABLE: 'false' }, 'ZooKeeper JMX enabled by default\n'],
  [
    { JMXPORT: '9999', JMXSSL: 'true' },
    'ZooKeeper JMX enabled by default\nZooKeeper remote JMX Port set to 9999\nZooKeeper remote JMX authenticate set to false\n' +
      'ZooKeeper remote JMX ssl set to true\nZooKeeper remote JMX log4j set to true\n',
  ],
])('the variables %j change the opening lines', (variables, expected) => {
  const environment = new FakeEnvironment(variables)
  printLauncherBanner({ configPath: 'x', logDirectory: '' }, environment)
  expect(environment.stderr).toBe(`${expected}Using config: x\n`)
})

test('the output file of a background server is named after the user and host', () => {
  const environment = new FakeEnvironment({ USER: 'zk', HOSTNAME: 'node1' })
  expect(serverOutputPath({ configPath: '', logDirectory: '/var/log/zk' }, environment)).toBe(
    '/var/log/zk/zookeeper-zk-server-node1.out',
  )
})

test("the heap size and Node's flags come from the environment", () => {
  expect(nodeFlags({})).toEqual([])
  expect(nodeFlags({ NODE_FLAGS: ' --max-semi-space-size=32  --expose-gc ', ZK_SERVER_HEAP: '512' })).toEqual([
    '--max-semi-space-size=32',
    '--expose-gc',
    '--max-old-space-size=512',
  ])
})

test('the command line of a server has the flags before the program and the configuration last', () => {
  const environment = new FakeEnvironment({ ZK_SERVER_HEAP: '512', ZOO_DATADIR_AUTOCREATE_DISABLE: '1' })
  const [program, ...args] = serverCommandLine({ configPath: '/etc/zk/zoo.cfg', logDirectory: '' }, environment)
  expect(program).toBe(process.execPath)
  expect(args).toEqual([
    '--max-old-space-size=512',
    expect.stringMatching(/[\\/]main\.js$/),
    'serve',
    '-Dzookeeper.datadir.autocreate=false',
    '/etc/zk/zoo.cfg',
  ])
})
