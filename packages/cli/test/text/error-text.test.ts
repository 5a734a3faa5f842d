import { type ErrorCode, ZooKeeperError } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { toShellError, toShellErrorAtPath } from '../../src/text/error-text.ts'

const expected: readonly (readonly [ErrorCode, string])[] = [
  ['NO_NODE', 'Node does not exist: /x'],
  ['NODE_EXISTS', 'Node already exists: /x'],
  ['NOT_EMPTY', 'Node not empty: /x'],
  ['NO_CHILDREN_FOR_EPHEMERALS', 'Ephemerals cannot have children: /x'],
  ['BAD_VERSION', 'version No is not valid : /x'],
  ['NO_AUTH', 'Insufficient permission : /x'],
  ['INVALID_ACL', 'Acl is not valid : /x'],
  ['BAD_ARGUMENTS', 'Arguments are not valid : /x'],
  ['NOT_READ_ONLY', 'Not a read-only call: /x'],
  ['QUOTA_EXCEEDED', 'Quota has exceeded : /x'],
  ['RECONFIG_IN_PROGRESS', 'Another reconfiguration is in progress -- concurrent reconfigs not supported (yet)'],
  ['RECONFIG_DISABLED', 'KeeperErrorCode = Reconfig is disabled'],
  ['CONNECTION_LOSS', 'KeeperErrorCode = ConnectionLoss for /x'],
  ['SESSION_EXPIRED', 'KeeperErrorCode = Session expired for /x'],
  ['NO_WATCHER', 'KeeperErrorCode = No such watcher for /x'],
]

test.each(expected)('the message for %s is: %s', (code, text) => {
  const failure = toShellError(new ZooKeeperError(code, 'a message', { path: '/x' }), null)
  expect(failure.message).toBe(text)
  expect(failure).toMatchObject({ code, path: '/x', exitCode: 1 })
})

test('an error without a path is reported with the path of the command', () => {
  expect(toShellError(new ZooKeeperError('NO_NODE', ''), '/y').message).toBe('Node does not exist: /y')
})

test('the messages for a failed reconfiguration have no path', () => {
  const error = new ZooKeeperError('BAD_VERSION', '', { path: '/zookeeper/config' })
  expect(toShellErrorAtPath(error, '').message).toBe('version No is not valid : ')
})

test('an error that does not come from the client is rethrown', () => {
  const mistake = new TypeError('a mistake of the program')
  expect(() => toShellError(mistake, null)).toThrow(mistake)
})

test('a write with an unknown outcome keeps its message and gets a hint', () => {
  const lost = (mayHaveBeenApplied: boolean) =>
    toShellError(new ZooKeeperError('CONNECTION_LOSS', 'lost', { mayHaveBeenApplied }), '/x')
  const message = 'KeeperErrorCode = ConnectionLoss for /x'
  expect([lost(true), lost(false)]).toMatchObject([
    { message, hint: 'The answer to a request was lost: its change may have been made' },
    { message, hint: null },
  ])
})
