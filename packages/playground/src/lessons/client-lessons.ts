// The lessons about clients: sessions, watches, and an application.

import { abbreviateUuidsInPath, durationText, zxidText } from '../run/format.ts'
import type { Sandbox } from '../run/sandbox.ts'
import { SESSION_TIMEOUT_MS } from '../run/sandbox-client.ts'
import { childrenOnLeader, formatServersHavingNode, type Lesson, messagesSentSince, proposalZxid } from './lesson.ts'

const LAG_MS = 150

/** Whether clients A and B have these roles in their recipe. */
function clientsHaveRoles(run: Sandbox, a: string, b: string): boolean {
  return run.client('A').part === a && run.client('B').part === b
}

export const sessionsLesson: Lesson = {
  id: 'sessions',
  name: 'Sessions and locks',
  title: 'Sessions, ephemeral nodes, and a lock whose holder pauses',
  setup: { voters: 3, observers: 0, homes: [1, 2] },
  steps: [
    {
      text: `Each client has a *session*, which it keeps alive with *heartbeats*, small regular messages. Here a session ends after ${SESSION_TIMEOUT_MS / 1000} seconds of silence. An *ephemeral* node lives only as long as its session, so it tells others that its client is alive.`,
      button: 'Let A create the ephemeral /alive',
      script: [['type', 'A', 'create -e /alive A']],
      check: (run, { call }) =>
        Boolean(call?.result) &&
        formatServersHavingNode(run, '/alive', 'A') === '1, 2 and 3' &&
        'All servers stored the ephemeral node /alive.',
    },
    {
      text: 'A *lock* is a queue of numbered ephemeral nodes. The client with the lowest number holds the lock, and the others wait. A’s first try fails because /lock does not exist yet. The log keeps a note of that, which changes no data.',
      button: 'Let A, then B, ask for the lock',
      script: [
        ['type', 'A', 'lock /lock'],
        ['type', 'B', 'lock /lock'],
      ],
      check: (run, { call }) => {
        const [first, second] = childrenOnLeader(run, '/lock').map(abbreviateUuidsInPath).sort()
        if (call?.error || !clientsHaveRoles(run, 'holds lock', 'wants lock') || second === undefined) return false
        return `Client A got the node ${first}, and with it the lock. B got ${second}, and had to wait.`
      },
    },
    {
      text: 'Client A now freezes, as a program does during a long garbage collection. It sends no heartbeats, and the servers cannot tell it from a dead client.',
      button: 'Pause client A',
      script: [
        (run) => clientsHaveRoles(run, 'holds lock', 'wants lock'),
        ['pause', 'A'],
        (run) => formatServersHavingNode(run, '/alive', 'A') === '',
      ],
      check: (run, { beganMs }) => {
        if (!clientsHaveRoles(run, 'holds lock', 'holds lock') || proposalZxid(run, 'close session', beganMs) === 0) return false
        return `A’s session expired, and its ephemeral nodes vanished. After ${durationText(run.nowMs - beganMs)}, B got the lock. But the frozen A was not told!`
      },
    },
    {
      text: 'When A wakes up, it might carry on as if it held the lock. So each holder gets a *fencing token*, a number that only grows. It is the zxid of the holder’s node, written as one long number. A database that remembers the highest token can refuse a former holder.',
      button: 'Resume client A',
      script: [(run) => clientsHaveRoles(run, 'holds lock', 'holds lock'), ['resume', 'A']],
      check: (run) => {
        const [old = 0, current = 0] = run.clients.map(({ lease }) => Number(lease?.fencingToken ?? 0))
        const isTold = run.client('A').changes.some(({ state }) => state === 'expired')
        if (!isTold || !clientsHaveRoles(run, '', 'holds lock') || old === 0 || current <= old) return false
        return `A learned that its lock and its session were gone. Its token ${old} (zxid ${zxidText(old)}) was lower than B’s ${current} (${zxidText(current)}).`
      },
    },
  ],
  summary:
    'A dead holder cannot block a lock forever, because the lock ends with its session. The price is that a slow holder can lose the lock before it notices. Fencing tokens make that safe.',
}

/** Delays the link to B's server after B's last read has renewed the session lease. Without a lease, a read would wait for the leader. */
function slowDown(run: Sandbox): boolean {
  if (run.nowMs < Number(run.progress.at(-1)?.call?.beganMs) + 300) return false
  run.network.delay(run.member(3).machine.address, run.member(2).machine.address, LAG_MS)
  return true
}

export const watchesLesson: Lesson = {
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
      check: (_, { call }) => call?.result === '"10"' && 'Client B read "10", and left a watch on /price.',
    },
    {
      text: 'Client A changes the price twice. Each reply names the node’s *version*, which counts its changes. Count B’s watch events under “What happened”, below the cards.',
      button: 'Set /price to 11, then to 12',
      script: [
        ['type', 'A', 'set /price 11'],
        ['type', 'A', 'set /price 12'],
        ['type', 'B', 'get /price'],
      ],
      check: (run, { beganMs, call }) =>
        call?.result === '"12"' &&
        messagesSentSince(run, 'watch event', beganMs).length === 1 &&
        'Two changes, but one event: a watch fires only once. When B read again, it got "12". It never saw 11.',
    },
    {
      text: `A server answers reads from its own copy, which may lag behind. The link from the leader to B’s server now becomes ${LAG_MS} ms slower. B reads before A’s write, and again just after that write has been committed.`,
      button: 'Set /price to 13, and let B read',
      script: [['type', 'B', 'get /price'], slowDown, ['type', 'A', 'set /price 13'], ['type', 'B', 'get /price']],
      check: (run, { call }) =>
        call?.result === '"12"' &&
        formatServersHavingNode(run, '/price', '13') === '1 and 3' &&
        'A stale read: B got "12", although servers 1 and 3 already had 13.',
    },
    {
      text: 'The command `sync` makes a server catch up with the leader before it answers the client’s next read. The link is still slow.',
      button: 'Set it to 14; B syncs and reads',
      script: [
        ['type', 'A', 'set /price 14'],
        ['type', 'B', 'sync'],
        ['type', 'B', 'get /price'],
      ],
      check: (_, { call }) => call?.result === '"14"' && 'B waited for its server to catch up, and got the newest value, "14".',
    },
  ],
  summary:
    'A watch says that a node has changed, but not how often. Read again with a new watch after each event. Reads are fast because they may be a little old; call sync first when you need the newest value.',
}

/** Describes a task that a worker has moved to /done since `sinceMs`. Returns false if none has. */
function finished(run: Sandbox, task: string, sinceMs?: number): string | false {
  const isDone = childrenOnLeader(run, '/done').includes(task) && proposalZxid(run, `create /done/${task}`, sinceMs) > 0
  return isDone && `Worker ${run.leader?.dataOf(`/done/${task}`)} finished "${task}".`
}

export const masterWorkerLesson: Lesson = {
  id: 'master',
  name: 'Master and workers',
  title: 'A master with workers and tasks, in which the master dies',
  setup: { voters: 3, observers: 0, homes: [1, 1, 3, 2, 2] },
  steps: [
    {
      text: 'Programs use the ensemble to organise themselves. Here one client, the *master*, hands out tasks. A and B both want that job, so they queue below /master, as for a lock; the name of each node there ends in “latch-” and its place in the queue. This master is a client, and has nothing to do with the servers’ leader.',
      button: 'Let A and B apply',
      script: [['type', 'A', 'master'], (run) => clientsHaveRoles(run, 'master', '') && !run.isBusy, ['type', 'B', 'master']],
      check: (run, { call }) => {
        if (!call?.result || !clientsHaveRoles(run, 'master', 'standby') || childrenOnLeader(run, '/master').length !== 2)
          return false
        return 'Both created a node below /master. Client A was first, and became the master. B was next in line.'
      },
    },
    {
      text: 'Each *worker* announces itself with an ephemeral node below /workers, and watches for tasks below a node of its own, such as /assign/D.',
      button: 'Start the workers D and E',
      script: [
        ['type', 'D', 'worker'],
        ['type', 'E', 'worker'],
      ],
      check: (run, { call }) =>
        !call?.error && childrenOnLeader(run, '/workers').join() === 'D,E' && 'Workers D and E signed in.',
    },
    {
      text: 'Client C creates a task below /tasks. The master sees it through a watch, and moves it below a worker’s node in /assign. The worker moves it to /done when it has finished.',
      button: 'Submit the task "wash"',
      script: [['type', 'C', 'create /tasks/wash']],
      check: (run, { beganMs, call }) => Boolean(call?.result) && finished(run, 'wash', beganMs),
    },
    {
      text: 'The master dies just as the next task comes in.',
      button: 'Kill A, and submit "cook"',
      script: [(run) => clientsHaveRoles(run, 'master', 'standby'), ['kill', 'A'], ['type', 'C', 'create /tasks/cook']],
      check: (run, { call }) => {
        if (!call?.result || !clientsHaveRoles(run, '', 'standby') || !childrenOnLeader(run, '/tasks').includes('cook'))
          return false
        return 'The task waited safely in /tasks. B did not take over at once, because A’s session had not expired yet.'
      },
    },
    {
      text: 'When A’s session expires, its node below /master disappears. B watches that node.',
      button: 'Wait for the new master',
      check: (run) => {
        const finding = clientsHaveRoles(run, '', 'master') && finished(run, 'cook', run.progress[3]?.beganMs)
        return finding && `B became the master. ${finding}`
      },
    },
  ],
  summary:
    'The master kept all its state in the tree, so its successor could carry on. The clients never talked to each other: they needed only nodes, sessions and watches.',
}
