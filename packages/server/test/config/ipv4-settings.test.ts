import { expect, test } from 'vitest'
import { listensOnIpv4Only } from '../../src/config/ipv4-settings.ts'
import { parseLaunchArguments } from '../../src/config/system-properties.ts'
import { load } from './config-fixtures.ts'

const LISTENERS = ['client', 'secureClient', 'admin', 'metrics', 'peers'] as const
const MEMBER = 'initLimit=5 syncLimit=2 server.2=b:1:2 server.3=c:1:2'

test.each([
  ['JVMFLAGS', '', 'client secureClient admin metrics'],
  ['SERVER_JVMFLAGS', 'clientPortAddress=0.0.0.0', 'client secureClient admin metrics'],
  ['JAVA_TOOL_OPTIONS', '', ''],
  ['JDK_JAVA_OPTIONS', '', ''],
  ['_JAVA_OPTIONS', '', ''],
  ['JVMFLAGS', 'listenOnIPv4Only=false', ''],
  ['JVMFLAGS', 'listenOnIPv4Only=true clientPortAddress=::', 'client secureClient admin metrics peers'],
  ['JVMFLAGS', 'clientPortAddress=::', 'secureClient admin metrics'],
  ['JVMFLAGS', 'admin.serverAddress=[::] metricsProvider.httpHost=0:0:0:0:0:0:0:0', 'client secureClient'],
  ['JVMFLAGS', `${MEMBER} server.1=a:1:2;[::]:2181`, 'secureClient admin metrics'],
])('with the flag for IPv4 in %s and %j, these listeners always close IPv6: %j', (variable, lines, closed) => {
  const { properties } = parseLaunchArguments([], { [variable]: '-Djava.net.preferIPv4Stack=true' })
  const text = `dataDir=/d clientPort=2181 ${lines}`.replaceAll(' ', '\n')
  const { config } = load(text, { properties: Object.fromEntries(properties), files: { '/d/myid': '1' } })
  expect(LISTENERS.filter((listener) => listensOnIpv4Only(config, listener)).join(' ')).toBe(closed)
})
