import { parseMembershipText } from '@tskeeper/core'
import { utf8Bytes } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ManualTimers } from '../../../../../tests/support/manual-runtime.ts'
import { collectEnsembleStatus } from '../../../src/admin/console/ensemble-status.ts'
import { NoAnswerError } from '../../../src/admin/console/tcp-request.ts'
import type { ConnectionHandler, ConnectOptions, Network, NetworkConnection } from '../../../src/runtime/network.ts'
import { FakeServerView, fakeEnsemble } from '../fake-server-view.ts'

/** The reply to `srvr` at each address. Connections to other addresses are refused. */
function networkOf(answers: Readonly<Record<string, string>>): Network {
  const connect = (
    { host, port }: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ): { cancel(): void } => {
    const answer = answers[`${host}:${port}`]
    const refused = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' })
    const connection = {
      write(bytes: Uint8Array): boolean {
        if (String.fromCharCode(...bytes) !== 'srvr') throw new Error('only srvr may be asked')
        const text = utf8Bytes(answer ?? '')
        queueMicrotask(() => {
          handler.onData(text, new DataView(text.buffer), text.length)
          handler.onEnd()
        })
        return true
      },
      destroy() {},
    } as unknown as NetworkConnection
    queueMicrotask(() => (answer === undefined ? ready(refused, null) : ready(null, connection)))
    return { cancel() {} }
  }
  return {
    connect,
    listen: () => {
      throw new Error('nobody listens here')
    },
  }
}

function report(mode: string, zxid: number): string {
  return `Zookeeper version: 3.9.3-abc, built on today\nLatency min/avg/max: 0/1.5/9\nConnections: 2\nOutstanding: 0\nZxid: 0x${zxid.toString(16)}\nMode: ${mode}\nNode count: 7\n`
}

function viewOf(lines: string): FakeServerView {
  const view = new FakeServerView()
  view.mode = 'follower'
  view.lastZxid = 0x200000009
  view.ensemble = fakeEnsemble({ membership: parseMembershipText(lines, false) })
  return view
}

async function survey(lines: string, answers: Readonly<Record<string, string>>): ReturnType<typeof collectEnsembleStatus> {
  return collectEnsembleStatus(viewOf(lines), { network: networkOf(answers), timers: new ManualTimers() })
}

test("our and Apache's members are queried at their configured addresses and compared with the leader", async () => {
  const lines = 'server.1=a:1:2;2181\nserver.2=b:1:2;2182\nserver.3=c:1:2;c-clients:2183\nserver.4=d:1:2:observer;2184'
  const { members, quorum } = await survey(lines, {
    'b:2182': report('leader', 0x20000000b),
    'c-clients:2183': report('follower', 0x1000000ff),
    'd:2184': report('observer', 0x20000000c),
  })
  expect(
    members.map(({ id, address, state, isSelf, report: found }) => [id, address, state, isSelf, found?.mode, found?.lag]),
  ).toEqual([
    [1, 'a:2181', 'up', true, 'follower', 2],
    [2, 'b:2182', 'up', false, 'leader', 0],
    // The lag is unknown across epochs.
    [3, 'c-clients:2183', 'up', false, 'follower', null],
    [4, 'd:2184', 'up', false, 'observer', 0],
  ])
  // The survey's own connection does not count.
  expect(members.map((member) => member.report?.connections)).toEqual([0, 1, 1, 1])
  expect(members[1]?.report?.software).toBe('ZooKeeper 3.9.3')
  expect(quorum).toMatchObject({ voterCount: 3, upCount: 3 })
})

test('a reply to srvr that has no statistics still shows whether the member is up', async () => {
  const lines = 'server.1=a:1:2;2181\nserver.2=b:1:2;2181\nserver.3=c:1:2;2181\nserver.4=d:1:2;2181\nserver.5=e:1:2;2181'
  const { members, quorum } = await survey(lines, {
    'b:2181': 'srvr is not executed because it is not in the whitelist.\n',
    'c:2181': 'This ZooKeeper instance is not currently serving requests\n',
    'd:2181': report('read-only', 1),
  })
  expect(members.map(({ state }) => state)).toEqual(['up', 'up', 'not serving', 'not serving', 'silent'])
  expect(members[4]?.problem).toBe('nobody listens at its client port')
  expect(quorum).toMatchObject({ voterCount: 5, upCount: 2, hasQuorum: false })
})

test('a missing client port is guessed for members on other hosts, and a member that is silent at a guessed port does not count as down', async () => {
  const lines = 'server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nserver.4=a:3:4'
  const { members, quorum } = await survey(lines, { 'b:2181': report('leader', 0x200000009), 'a:2181': report('follower', 1) })
  // The fourth member is on this host, so it cannot have our port.
  expect(members.map(({ address, state }) => [address, state])).toEqual([
    ['a:2181', 'up'],
    ['b:2181', 'up'],
    ['c:2181', 'unknown'],
    ['a', 'unknown'],
  ])
  expect(quorum).toMatchObject({ voterCount: 4, upCount: 2, unknownCount: 2 })
})

test.each([
  [2281, 'unknown', 'probably a TLS port'],
  [2282, 'silent', 'no answer in time'],
])('if our TLS port is %i, a member that is silent at 2281 is %s', async (securePort, state, problem) => {
  const view = viewOf('server.1=a:1:2;2281\nserver.2=b:1:2;2281')
  view.secureClientPort = securePort
  const connect: Network['connect'] = (_options, _handler, ready) => {
    queueMicrotask(() => ready(new NoAnswerError('no answer in time'), null))
    return { cancel() {} }
  }
  const { members } = await collectEnsembleStatus(view, { network: { ...networkOf({}), connect }, timers: new ManualTimers() })
  expect(members[1]).toMatchObject({ state, problem: expect.stringContaining(problem) })
})

test('a member whose TLS port hangs up does not count as down, unlike one whose port is closed', async () => {
  const view = viewOf('server.1=a:1:2;2281\nserver.2=b:1:2;2281\nserver.3=c:1:2;2281')
  view.secureClientPort = 2281
  const { members } = await collectEnsembleStatus(view, { network: networkOf({ 'b:2281': '' }), timers: new ManualTimers() })
  expect(members.map(({ state }) => state)).toEqual(['up', 'unknown', 'silent'])
})

test('a server does not take its own answer for that of a member with the same loopback address', async () => {
  const lines = 'server.1=a:1:2;127.0.0.1:2181\nserver.2=b:1:2;127.0.0.1:2181\nserver.3=a:3:4;127.0.0.1:2183'
  const { members } = await survey(lines, { '127.0.0.1:2181': report('follower', 1), '127.0.0.1:2183': report('leader', 1) })
  expect(members.map(({ state }) => state)).toEqual(['up', 'unknown', 'up'])
})
