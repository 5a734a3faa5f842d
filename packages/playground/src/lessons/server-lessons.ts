// The lessons about the servers: elections, writes, quorums and changes of leader.

import type { Sandbox } from '../run/sandbox.ts'
import { durationText, listText, zxidText } from '../run/words.ts'
import { callOf, holders, type Lesson, sent, settledLeader } from './lesson.ts'

export const election: Lesson = {
  id: 'election',
  name: 'Election',
  title: 'An election: why the newest history wins',
  setup: { voters: 3, observers: 0, homes: [1], isCold: true },
  steps: [
    {
      text: 'Three servers have just started. Each will keep a copy of the same data, and together they are an *ensemble*. First they must elect a *leader*, which puts all changes in order. Each server votes for itself, and switches when it hears of a better candidate.',
      button: 'Start the election',
      check: (run) =>
        settledLeader(run) !== null &&
        run.leader?.lastZxid === 0 &&
        `Server ${run.leader.id} leads, and the others are its followers. No server had any data, so the higher number broke the tie.`,
    },
    {
      text: 'Servers fail. The other two are still a majority, so they can elect a new leader. Each leader begins a new *epoch*, which is like a term of office.',
      button: 'Kill server 3',
      script: [['kill', '3']],
      check: (run) => settledLeader(run) !== null && `Server ${run.leader?.id} leads epoch ${run.leader?.epoch}.`,
    },
    {
      text: 'A *client* is a program that uses the servers. Client A now connects and stores a *node*, which is like a small file. Each change goes into the servers’ *logs* with a number, its *zxid*. The zxid 2:1 means the first change of epoch 2. Server 3 misses all of this.',
      button: 'Create the node /news',
      script: [
        ['start', 'A'],
        ['type', 'A', 'create /news hello'],
      ],
      check: (run) =>
        callOf(run, 'A').result !== null &&
        holders(run, '/news', 'hello') === '1 and 2' &&
        `Servers 1 and 2 have /news, with zxid ${zxidText(run.member(1).lastZxid)}. The log of server 3 has ${run.member(3).log(9).length} entries.`,
    },
    {
      text: 'Now server 2 dies, and server 3 returns. Server 3 has the higher number, but server 1 has the newer history. If server 3 won, /news would be lost. Click a vote to see what the servers compare.',
      button: 'Kill server 2, start server 3',
      script: [
        ['kill', '2'],
        ['start', '3'],
      ],
      check: (run, sinceMs) => {
        if (settledLeader(run) !== 1 || run.member(3).dataOf('/news') === null) return false
        const [winner, loser] = [1, 3].map((id) => sent(run, 'vote', sinceMs).find(({ fields }) => fields['candidate'] === id))
        return `The votes compared server 1’s last zxid (${zxidText(winner?.zxid ?? 0)}) with server 3’s (${zxidText(loser?.zxid ?? 0)}). Server 1 won, and sent /news to server 3.`
      },
    },
  ],
  summary:
    'A vote compares the epoch first, then the last zxid, and only then the server’s number. Every confirmed change is on a majority, and a leader needs the votes of a majority. The two groups overlap, so the winner has every confirmed change.',
}

function configZxid(run: Sandbox): number {
  return sent(run, 'proposal').find(({ fields }) => fields['change'] === 'create /config')?.zxid ?? Number.POSITIVE_INFINITY
}

export const write: Lesson = {
  id: 'write',
  name: 'A write',
  title: 'The way of a write through a follower',
  setup: { voters: 3, observers: 0, homes: [1, 2] },
  steps: [
    {
      text: 'A client talks to one server. Client A is connected to server 1, a follower. Only the leader may put changes in order, so the follower passes the write on.',
      button: 'Send create /config v1',
      script: [['type', 'A', 'create /config v1']],
      check: (run) => {
        const request = sent(run, 'request').find(
          ({ fields, endedMs, isLost }) => fields['path'] === '/config' && endedMs && !isLost,
        )
        return request !== undefined && `The write went through ${request.from.name} to the leader, ${request.to.name}.`
      },
    },
    {
      text: 'The leader gives the write the next zxid, and sends it to its followers as a *proposal*. Each server stores it in its log on disk. Watch the logs below the picture.',
      button: 'Let the leader propose it',
      check: (run) =>
        run.members.every(({ lastZxid }) => lastZxid >= configZxid(run)) &&
        `Entry ${zxidText(configZxid(run))} is in all three logs. It is ${holders(run, '/config', 'v1') ? 'already committed' : 'not committed, so no tree has /config'}.`,
    },
    {
      text: 'Each follower answers with an acknowledgement, an *ack*. When a majority has the entry on disk, it can no longer be lost, and the leader *commits* it. The leader counts itself, too.',
      button: 'Deliver the acks',
      check: (run) => {
        const commit = sent(run, 'commit').find(({ zxid }) => zxid === configZxid(run))
        const acks = sent(run, 'ack').filter(
          ({ zxid, endedMs }) => zxid === commit?.zxid && endedMs && endedMs <= Number(commit?.sentMs),
        )
        return (
          acks.length > 0 &&
          `The leader committed after ${acks.length} of 2 acks. With its own copy, that makes ${acks.length + 1} of 3.`
        )
      },
    },
    {
      text: 'The leader tells its followers to commit. They apply the change to their *trees*, the data that clients can read. Server 1 then answers its client.',
      button: 'Deliver the commits',
      check: (run) => {
        const { result, beganMs, endedMs } = callOf(run, 'A')
        if (result === null || holders(run, '/config', 'v1') !== '1, 2 and 3') return false
        return `Client A had its reply after ${durationText(Number(endedMs) - beganMs)}. Servers 1, 2 and 3 have /config.`
      },
    },
    {
      text: 'A read is much simpler. The client’s own server answers it from its tree.',
      button: 'Let client B read /config',
      script: [['type', 'B', 'get /config']],
      check: (run, sinceMs) =>
        callOf(run, 'B').result !== null &&
        `Client B read ${callOf(run, 'B').result} in ${durationText(run.nowMs - sinceMs)}, with ${sent(run, null, sinceMs).length} messages.`,
    },
  ],
  summary:
    'Every write goes through the leader, and is on the disks of a majority before any client sees it. A read needs only one server, so it is faster.',
}

export const quorum: Lesson = {
  id: 'quorum',
  name: 'Quorum',
  title: 'A quorum: nothing works without a majority',
  setup: { voters: 4, observers: 0, homes: [1, 4] },
  steps: [
    {
      text: 'A *quorum* is more than half of the voting servers: here, 3 of 4. The leader, server 4, now loses its links to the others. Its client B still reaches it, and tries to write.',
      button: 'Cut off server 4, and write there',
      script: [
        ['isolate', '4'],
        ['type', 'B', 'create /lost 1'],
      ],
      check: (run) => {
        const [entry] = run.member(4).log(1)
        if (entry?.text !== 'create /lost' || entry.zxid <= run.member(4).committedZxid) return false
        return `Server 4 has logged entry ${zxidText(entry.zxid)}, but its proposals cannot get out. The entry is not committed, and client B waits.`
      },
    },
    {
      text: 'The other three no longer hear the leader’s heartbeats. They are a quorum, so they can go on without it.',
      button: 'Wait, and let client A write',
      script: [(run) => (run.leader?.id ?? 4) < 4 && run.member(1).isServing, ['type', 'A', 'create /kept 2']],
      check: (run) => {
        const { error } = callOf(run, 'B')
        if (error === null || run.member(4).isServing || holders(run, '/kept', '2') !== '1, 2 and 3') return false
        return `Server ${run.leader?.id} leads, and servers 1, 2 and 3 have /kept. Server 4 has stepped down, and client B’s write ended with ${error}.`
      },
    },
    {
      text: 'Server 4 still has the entry that no quorum has seen. See what becomes of it when the links work again.',
      button: 'Reconnect server 4',
      script: [['rejoin', '4'], (run) => run.member(4).isServing && run.member(4).dataOf('/kept') !== null],
      check: (run) => {
        const isDropped = run.members.every((member) => member.log(20).every(({ text }) => text !== 'create /lost'))
        return isDropped && `Server 4 is a ${run.member(4).role} now. It has dropped /lost from its log, and has received /kept.`
      },
    },
    {
      text: 'Four servers have survived one failure, just as three did in the first lesson. Does the fourth server let them survive two?',
      button: 'Kill servers 3 and 4, and write',
      script: [
        ['kill', '3'],
        ['kill', '4'],
        ['type', 'A', 'create /more 3'],
      ],
      check: (run, sinceMs) => {
        if (run.nowMs < sinceMs + 8000 || run.leader !== null || callOf(run, 'A').result !== null) return false
        const ids = run.members.filter(({ role }) => role === 'looking').map(({ id }) => id)
        return `No. After ${durationText(run.nowMs - sinceMs)}, servers ${listText(ids)} still have no leader, and the write has not succeeded. ${ids.length} of 4 is not more than half.`
      },
    },
  ],
  summary:
    'There can be only one majority, so two leaders can never both commit. Three voters survive one failure, four also survive only one, and five survive two. That is why ensembles have odd sizes.',
}

/** Reports what the clients have noticed of a change of leader. */
function afterChange(run: Sandbox, sinceMs: number): string | false {
  if (settledLeader(run) === null || run.isBusy || !run.clients.every(({ zk }) => zk?.state === 'connected')) return false
  const changes = run.clients.map((client) => client.changes.filter(({ atMs }) => atMs >= sinceMs))
  const times = changes.flat().map(({ atMs }) => atMs)
  const facts = `Server ${run.leader?.id} leads. ${changes.filter((own) => own.length > 0).length} of 3 clients lost their connections`
  const expiredCount = changes.flat().filter(({ state }) => state === 'expired').length
  const gap = durationText(Math.max(...times) - Math.min(...times))
  return times.length === 0 ? `${facts}.` : `${facts}, and all were back after ${gap}. ${expiredCount} sessions expired.`
}

export const leaderChange: Lesson = {
  id: 'leader-change',
  name: 'New leader',
  title: 'A change of leader, with and without kept connections',
  setup: { voters: 3, observers: 0, homes: [1, 3, 2] },
  steps: [
    {
      text: 'Before maintenance, an operator moves the leader to another server. By default, tskeeper’s servers keep their clients’ connections meanwhile. Watch the lines between the clients and the servers.',
      button: 'Move the leader',
      script: [['lead', '2'], (run) => run.leader?.id === 2],
      check: afterChange,
    },
    {
      text: 'Apache ZooKeeper’s servers close all client connections when their leader changes. The setting `keepConnections=false` makes tskeeper do the same. It needs a restart.',
      button: 'Restart with keepConnections=false',
      script: [
        (run) => Boolean(run.properties.set('keepConnections', 'false')),
        ...(['kill', 'start'] as const).flatMap((verb) => ['1', '2', '3'].map((id) => [verb, id] as const)),
      ],
      check: (run, sinceMs) => afterChange(run, sinceMs) && `All servers have restarted, and server ${run.leader?.id} leads.`,
    },
    {
      text: 'Now move the leader again, and watch the clients.',
      button: 'Move the leader again',
      script: [['lead', '1'], (run) => run.leader?.id === 1],
      check: afterChange,
    },
  ],
  summary:
    'Sessions survive a change of leader either way. But when a connection closes, its client must find a server again, and may not know whether an unanswered write has happened. With kept connections, a client only waits for a moment.',
}
