// The lessons about clients: sessions, watches, and an application.

import { SESSION_TIMEOUT_MS } from '../run/client.ts'
import type { Sandbox } from '../run/sandbox.ts'
import { durationText, listText } from '../run/words.ts'
import { callOf, childrenOf, holders, type Lesson } from './lesson.ts'

const LAG_MS = 150

/** Whether clients A and B have these parts in their recipe. */
function are(run: Sandbox, a: string, b: string): boolean {
  return run.client('A').part === a && run.client('B').part === b
}

export const sessions: Lesson = {
  id: 'sessions',
  name: 'Sessions and locks',
  title: 'Sessions, ephemeral nodes, and a lock whose holder pauses',
  setup: { voters: 3, observers: 0, homes: [1, 2] },
  steps: [
    {
      text: `Each client has a *session*, which it keeps alive with heartbeats. Here a session ends after ${SESSION_TIMEOUT_MS / 1000} seconds of silence. An *ephemeral* node lives only as long as its session, so it tells others that its client is alive.`,
      button: 'Let A create the ephemeral /alive',
      script: [['type', 'A', 'create -e /alive A']],
      check: (run) =>
        callOf(run, 'A').result !== null && `Servers ${holders(run, '/alive', 'A')} have the ephemeral node /alive.`,
    },
    {
      text: 'A *lock* is a queue of numbered ephemeral nodes. The client with the lowest number holds the lock, and the others wait.',
      button: 'Let A, then B, ask for the lock',
      script: [
        ['type', 'A', 'lock /lock'],
        ['type', 'B', 'lock /lock'],
      ],
      check: (run) =>
        are(run, 'holds lock', 'wants lock') &&
        childrenOf(run, '/lock').length === 2 &&
        'Both have a node below /lock. Client A holds the lock, and B waits.',
    },
    {
      text: 'Client A now freezes, as a program does during a long garbage collection. It sends no heartbeats, and the servers cannot tell it from a dead client.',
      button: 'Pause client A',
      script: [['pause', 'A'], (run) => holders(run, '/alive', 'A') === ''],
      check: (run, sinceMs) =>
        are(run, 'holds lock', 'holds lock') &&
        `A’s session has expired, and its ephemeral nodes are gone. After ${durationText(run.nowMs - sinceMs)}, B holds the lock. But the frozen A has not been told!`,
    },
    {
      text: 'When A wakes up, it might carry on as if it held the lock. So each holder gets a *fencing token*, a number that only grows. A database that remembers the highest token can refuse a former holder.',
      button: 'Resume client A',
      script: [['resume', 'A'], (run) => run.client('A').changes.some(({ state }) => state === 'expired')],
      check: (run) => {
        const [old = 0n, current = 0n] = run.clients.map(({ lease }) => lease?.fencingToken)
        if (!are(run, '', 'holds lock') || current <= old) return false
        return `A has learned that its lock and its session are gone. Its token ${old} is lower than B’s ${current}.`
      },
    },
  ],
  summary:
    'A dead holder cannot block a lock forever, because the lock ends with its session. The price is that a slow holder can lose the lock before it notices. Fencing tokens make that safe.',
}

/** Waits until B's last read has renewed its lease. A server without a lease for a session asks the leader before it answers. */
function slowDown(run: Sandbox): boolean {
  if (run.nowMs < callOf(run, 'B').beganMs + 300) return false
  run.network.delay(run.member(3).machine.address, run.member(2).machine.address, LAG_MS)
  return true
}

export const watches: Lesson = {
  id: 'watches',
  name: 'Watches and sync',
  title: 'A watch that misses a change, and a stale read',
  setup: { voters: 3, observers: 0, homes: [1, 2] },
  steps: [
    {
      text: 'A client need not ask again and again whether a node has changed. It can read the node and leave a *watch* on it, with `get -w`. Its server then reports the next change.',
      button: 'Create /price, and let B watch it',
      script: [
        ['type', 'A', 'create /price 10'],
        ['type', 'B', 'get -w /price'],
      ],
      check: (run) => callOf(run, 'B').result !== null && `Client B has read ${callOf(run, 'B').result}, and watches /price.`,
    },
    {
      text: 'Client A changes the price twice. Count the watch events that reach B.',
      button: 'Set /price to 11, then to 12',
      script: [
        ['type', 'A', 'set /price 11'],
        ['type', 'A', 'set /price 12'],
        ['type', 'B', 'get /price'],
      ],
      check: (run) =>
        callOf(run, 'B').result === '"12"' &&
        run.client('B').watchEvents.length === 1 &&
        'Two changes, but one event: a watch fires only once. When B read again, it got "12". It never saw 11.',
    },
    {
      text: `A server answers reads from its own copy, which may lag behind. The link from the leader to B’s server now becomes ${LAG_MS} ms slower. B reads before A’s write, and again just after that write has been confirmed.`,
      button: 'Set /price to 13, and let B read',
      script: [['type', 'B', 'get /price'], slowDown, ['type', 'A', 'set /price 13'], ['type', 'B', 'get /price']],
      check: (run) =>
        callOf(run, 'B').result === '"12"' &&
        `A stale read: B got "12", although servers ${holders(run, '/price', '13')} already have 13.`,
    },
    {
      text: 'The command `sync` makes a server catch up with the leader before it answers the client’s next read. The link is still slow.',
      button: 'Set it to 14; B syncs and reads',
      script: [
        ['type', 'A', 'set /price 14'],
        ['type', 'B', 'sync'],
        ['type', 'B', 'get /price'],
      ],
      check: (run) =>
        callOf(run, 'B').result === '"14"' && 'B waited for its server to catch up, and got the newest value, "14".',
    },
  ],
  summary:
    'A watch says that a node has changed, but not how often. Read again with a new watch after each event. Reads are fast because they may be a little old; call sync first when you need the newest value.',
}

export const masterWorker: Lesson = {
  id: 'master',
  name: 'Master and workers',
  title: 'A master with workers and tasks, in which the master dies',
  setup: { voters: 3, observers: 0, homes: [1, 1, 3, 2, 2] },
  steps: [
    {
      text: 'Programs use the ensemble to organise themselves. Here one client, the *master*, hands out tasks. A and B both want that job, so they queue below /master, as for a lock. This master is a client, and has nothing to do with the servers’ leader.',
      button: 'Let A and B apply',
      script: [['type', 'A', 'master'], (run) => are(run, 'master', '') && !run.isBusy, ['type', 'B', 'master']],
      check: (run) =>
        are(run, 'master', 'standby') &&
        childrenOf(run, '/master').length === 2 &&
        'Both have a node below /master. Client A was first, and is the master. B stands by.',
    },
    {
      text: 'Each *worker* announces itself with an ephemeral node below /workers, and watches its own folder below /assign.',
      button: 'Start the workers D and E',
      script: [
        ['type', 'D', 'worker'],
        ['type', 'E', 'worker'],
      ],
      check: (run) => childrenOf(run, '/workers').length === 2 && `Workers ${listText(childrenOf(run, '/workers'))} are ready.`,
    },
    {
      text: 'Client C creates a task below /tasks. The master sees it through a watch, and moves it to a worker’s folder. The worker moves it to /done when it has finished.',
      button: 'Submit the task "wash"',
      script: [['type', 'C', 'create /tasks/wash']],
      check: (run) =>
        childrenOf(run, '/done').includes('wash') && `Worker ${run.leader?.dataOf('/done/wash')} has finished "wash".`,
    },
    {
      text: 'The master dies just as the next task comes in.',
      button: 'Kill A, and submit "cook"',
      script: [
        ['kill', 'A'],
        ['type', 'C', 'create /tasks/cook'],
      ],
      check: (run) =>
        are(run, '', 'standby') &&
        childrenOf(run, '/tasks').includes('cook') &&
        'The task waits safely in /tasks. B still stands by, because A’s session has not expired yet.',
    },
    {
      text: 'When A’s session expires, its node below /master disappears. B watches that node.',
      button: 'Wait for the new master',
      check: (run) =>
        are(run, '', 'master') &&
        childrenOf(run, '/done').includes('cook') &&
        `B is the master, and worker ${run.leader?.dataOf('/done/cook')} has finished "cook". Tasks done: ${childrenOf(run, '/done').length}; waiting: ${childrenOf(run, '/tasks').length}.`,
    },
  ],
  summary:
    'The master kept all its state in the tree, so its successor could carry on. The clients never talked to each other: they needed only nodes, sessions and watches.',
}
