import { expect, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { explicitConnectString, serverCount } from '../../src/connect/options.ts'
import { readShellArguments as read } from '../../src/shell/shell-arguments.ts'

function readShellArguments(args: readonly string[], variables = {}) {
  const { connect, ...rest } = read(args)
  return { ...rest, ...connect, servers: explicitConnectString(connect, new FakeEnvironment(variables)) }
}

test('without arguments, the shell names no server', () => {
  expect(readShellArguments([])).toEqual({
    sessionTimeoutMs: 30_000,
    isReadOnlyAllowed: false,
    isRefused: false,
    waitsForConnection: false,
    isJson: false,
    hasPrompt: false,
    isHelpWanted: false,
    auth: [],
    command: null,
    complaints: [],
  })
})

test('options come first, and the first word without a dash is the command', () => {
  const parsed = readShellArguments(['-server', 'a:1,b:2/root', '-timeout', '5000', '-r', '-waitforconnection', 'ls', '-R', '/'])
  expect(parsed).toMatchObject({
    servers: 'a:1,b:2/root',
    sessionTimeoutMs: 5_000,
    isReadOnlyAllowed: true,
    waitsForConnection: true,
    command: ['ls', '-R', '/'],
  })
})

test('several identities may be given', () => {
  expect(readShellArguments(['--auth', 'digest a:1', '--auth', 'digest b:2', 'ls']).auth).toEqual(['digest a:1', 'digest b:2'])
})

test('the options after an unknown one are read', () => {
  expect(readShellArguments(['-frob', '-server', 'a:1']).servers).toBe('a:1')
})

test('an option without its value is reported, and keeps its default', () => {
  const parsed = readShellArguments(['-server'])
  expect(parsed.complaints).toEqual(['Error: no argument found for option -server'])
  expect(parsed.servers).toBeUndefined()
})

test('a timeout that is not a number is reported, and keeps its default', () => {
  const parsed = readShellArguments(['-timeout', 'soon'])
  expect(parsed.complaints).toEqual(['Error: -timeout must be a number of milliseconds, not soon'])
  expect(parsed.sessionTimeoutMs).toBe(30_000)
})

test.each([
  ['a:1', 1],
  ['a:1,b:2,c:3/x,y', 3],
  ['[::1]:2181,b', 2],
  ['zk://a:1,b:2,c:3/app', 3],
  ['a:1;b:2', 2],
  ['dns-srv://zk.example.com/app', 5],
])('%s names %i servers', (servers, count) => {
  expect(serverCount(servers)).toBe(count)
})

test.each([
  [['ls', '/'], 'a:1,b:2', 'a:1,b:2'],
  [['ls', '/'], ' ', undefined],
  [['-server', 'c:3', 'ls', '/'], 'a:1', 'c:3'],
  [['--server', 'c:3', 'ls', '/'], 'a:1', 'c:3'],
  [['--server=c:3', 'ls', '/'], 'a:1', 'c:3'],
])('%j with TSKEEPER_SERVER=%j connects to %s', (args, variable, servers) => {
  expect(readShellArguments(args, { TSKEEPER_SERVER: variable })).toMatchObject({ servers, command: ['ls', '/'] })
})

test.each([
  [['--ca', 'a.pem', '--client-configuration', 'tls.properties']],
  [['--ca=a.pem', '--client-configuration=tls.properties']],
])('the TLS options are read as other commands spell them: %j', (args) => {
  expect(readShellArguments([...args, 'ls', '/'])).toMatchObject({
    ca: 'a.pem',
    'client-configuration': 'tls.properties',
    command: ['ls', '/'],
  })
})

test('a timeout may have units', () => {
  expect(readShellArguments(['-timeout', '1m30s']).sessionTimeoutMs).toBe(90_000)
})

test.each([
  ['--dry-run', true, 'no option --dry-run,'],
  ['--sever=a:1', true, 'no option --sever,'],
  ['--server', true, 'no argument'],
  ['--tls', true, '--require-tls'],
  ['-cacert=a.pem', true, '--require-tls'],
  ['-Dzookeeper.client.secure=true', true, '--require-tls'],
  ['-Djava.security.auth.login.config=jaas.conf', false, 'no option -Djava'],
  ['-frob', false, 'no option -frob,'],
  ['-timeout', false, 'no argument'],
])('the shell refuses %s (zkCli.sh too: %s)', (option, isRefused, complaint) => {
  expect(read([option])).toMatchObject({ isRefused: true, complaints: [expect.stringContaining(complaint)] })
  expect(read([option], true)).toMatchObject({ isRefused })
})
