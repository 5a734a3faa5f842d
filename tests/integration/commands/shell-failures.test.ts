// Commands of several requests that fail halfway: the error says what they have changed.

import { connect } from '@tskeeper/client'
import { startServer } from '@tskeeper/testing'
import { expect, test, vi } from 'vitest'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { ShellStage } from '../shell-stage.ts'

/** Enters the lines, and gives the error output of the last one. */
async function errorOf(...lines: readonly string[]): Promise<string> {
  await using server = await startServer()
  await using stage = await ShellStage.connect(`127.0.0.1:${server.port}`, {})
  let err = ''
  for (const line of lines) ({ err } = await stage.enter(line))
  return err
}

test('deleteall says how many nodes it has deleted', async () => {
  const tree = ['create -p /top/closed/child', 'create /top/open', 'setAcl /top/closed world:anyone:r']
  const failure = 'Failed to delete some node(s) in the subtree!\n'
  expect(await errorOf(...tree, 'deleteall /top')).toBe(failure)
  expect(await errorOf(...tree, 'deleteall /top -b 1')).toBe(
    `${failure}Before that, the command deleted 1 of 4 nodes\n` +
      'To finish, run it again. It needs the permission delete, and fails while other clients add nodes\n',
  )
})

test('setAcl -R changes nothing if the top node has another version, and otherwise reports how many ACLs it changed', async () => {
  const tree = ['create -p /top/child', 'setAcl /top world:anyone:cdrwa']
  // The second command succeeds only if the first has left the child at version 0.
  expect(await errorOf(...tree, 'setAcl -R -v 0 /top world:anyone:ra', 'setAcl -v 0 /top/child world:anyone:r')).toBe('')
  expect(await errorOf(...tree, 'setAcl -R -v 1 /top world:anyone:ra')).toBe(
    'version No is not valid : /top/child\nBefore that, the command changed the ACLs of 1 of 2 nodes\n' +
      'To finish, run it again without -v. That needs the permissions read and admin in the new ACL, too\n',
  )
})

test('set pins a container that gets its first value, and fails if the pin is refused', async () => {
  expect(await errorOf('create -c /a', 'set /a value', 'stat /a/_tskeeper_pin')).toBe('')
  expect(await errorOf('create -c /a "" world:anyone:rw', 'set /a value')).toMatch(
    /^Insufficient permission : \/a\/_tskeeper_pin\n.*the write was carried out.*allow this client to create children.*\n$/,
  )
})

test('create -p names the parents that it has created', async () => {
  expect(await errorOf('create -p -t 1000 /a/b/c')).toMatch(/\nBefore that, the command created \/a, \/a\/b\n$/)
})

test('delquota says that the limits are gone', async () => {
  const quota = ['create /a', 'setquota -n 5 /a', 'setAcl /zookeeper/quota world:anyone:r']
  expect(await errorOf(...quota, 'delquota /a')).toMatch(
    /^Insufficient permission.*\nBefore that, the command deleted the limits\n$/,
  )
})

test.each([
  ['prints its result if the session resumes', 60_000, { err: 'Created /n-0000000000\n', exitCode: 0 }],
  [
    'fails after the session timeout if no server returns',
    4_000,
    { err: expect.stringContaining('ConnectionLoss'), exitCode: 1 },
  ],
])('a command whose reply is lost %s', { timeout: 60_000 }, async (_, patienceMs, expected) => {
  await using server = await startServer()
  await using proxy = await TcpProxy.start(server.port)
  await using reader = await connect(server.connectString)
  await using stage = await ShellStage.connect(proxy.address, { patienceMs })
  await stage.enter('ls /')
  proxy.swallowsReplies = true
  proxy.isClosed = expected.exitCode !== 0
  const entered = vi.fn()
  void stage.enter('create -s /n-').then(entered)
  // On a very slow machine the short session can time out before the request is sent.
  await vi.waitUntil(async () => entered.mock.calls.length > 0 || (await reader.exists('/n-0000000000')), 30_000)
  proxy.cut()
  proxy.swallowsReplies = false
  await vi.waitFor(() => expect(entered).toHaveBeenCalledWith(expect.objectContaining(expected)), 30_000)
})
