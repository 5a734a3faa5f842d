// The lessons about the servers: elections, writes, quorums, failovers and observers.

import { durationText, zxidText } from '../run/format.ts'
import type { LessonProgress, Sandbox } from '../run/sandbox.ts'
import type { ServerInspector } from '../run/server-inspector.ts'
import type { RecordedMessage } from '../run/traffic-recorder.ts'
import { formatServersHavingNode, hasNewLeader, type Lesson, messagesSentSince, proposalZxid } from './lesson.ts'

export const electionLesson: Lesson = {
  id: 'election',
  name: 'Election',
  title: 'An election: why the newest history wins',
  setup: { voters: 3, observers: 0, homes: [1], isCold: true },
  steps: [
    {
      text: '*ZooKeeper* is a service that keeps small, important data for other programs, even while some of its servers fail. *tskeeper* does the same job in TypeScript, and runs here. These three servers are an *ensemble*. First they must elect a *leader*, which puts all changes in order. Each server votes for itself, and switches when it hears of a better candidate.',
      button: 'Start the election',
      check: (run) =>
        run.members.every(({ isServing, epoch, lastZxid }) => isServing && epoch === 1 && lastZxid === 0) &&
        `Server ${run.leader?.id} won, and the others became its followers. No server had any data, so the higher number broke the tie.`,
    },
    {
      text: 'Servers fail. The other two are still a majority, so they can elect a new leader. Each leader begins a new *epoch*, which is like a term of office. The cards below the picture show each server’s epoch, its *log* (the list of changes on its disk) and its *tree* (the data that result from them).',
      button: 'Kill server 3',
      script: [['kill', '3']],
      check: (run, { epoch }) =>
        hasNewLeader(run, epoch) && `Server ${run.leader?.id} was elected for epoch ${run.leader?.epoch}.`,
    },
    {
      text: 'A *client* is a program that uses the servers. Client A makes two changes: it registers with the servers (“open session”), and stores a *node*, which is like a small file. Each change gets a number, its *zxid*: 2:2 means epoch 2, second change. A change is *committed*, and so final, once a majority has it in their logs.',
      button: 'Create the node /news',
      script: [
        ['start', 'A'],
        ['type', 'A', 'create /news hello'],
      ],
      check: (run, { beganMs, call }) => {
        if (!call?.result || formatServersHavingNode(run, '/news', 'hello') !== '1 and 2') return false
        return `Servers 1 and 2 stored /news, with zxid ${zxidText(proposalZxid(run, 'create /news', beganMs))}. Server 3 missed it.`
      },
    },
    {
      text: 'Now server 2 dies, and server 3 returns. Server 3 has the higher number, but server 1 has the newer history. If server 3 won, /news would be lost.',
      button: 'Kill server 2, start server 3',
      script: [
        ['kill', '2'],
        ['start', '3'],
      ],
      check: (run, { beganMs, epoch }) => {
        if (!hasNewLeader(run, epoch) || run.leader?.id !== 1 || run.member(3).dataOf('/news') === null) return false
        const votes = [1, 3].map((id) => messagesSentSince(run, 'vote', beganMs).find(({ fields }) => fields['candidate'] === id))
        const [winner, loser] = votes.map((vote) => Number(vote?.fields["candidate's epoch"]))
        if (!(Number(winner) > Number(loser)) || messagesSentSince(run, 'snap', beganMs).length === 0) return false
        return `Server 1 won, because its epoch (${winner}) was higher than server 3’s (${loser}). Server 3 got /news in a snapshot, a copy of the whole tree, so its log stayed empty.`
      },
    },
  ],
  summary:
    'A vote compares the epoch first, then the last zxid, and only then the server’s number. Every committed change is on a majority, and a leader needs the votes of a majority. The two groups overlap, so the winner has every committed change. Click a vote under “Messages” to see its fields.',
}

/** The request in which server 1 forwarded the first step's write to `/config`. Undefined until it reaches the leader. */
function configRequest(run: Sandbox): RecordedMessage | undefined {
  const requests = messagesSentSince(run, 'request', Number(run.progress[0]?.beganMs)).filter(
    ({ endedMs, isLost }) => endedMs && !isLost,
  )
  return requests.find(({ from, fields }) => from === run.member(1).machine && fields['path'] === '/config')
}

const configZxid = (run: Sandbox): number => proposalZxid(run, 'create /config', configRequest(run)?.endedMs ?? undefined)
const hasLostEntry = (member: ServerInspector): boolean => member.log(20).some(({ text }) => text === 'create /lost')

export const writeLesson: Lesson = {
  id: 'write',
  name: 'A write',
  title: 'The way of a write through a follower',
  setup: { voters: 3, observers: 0, homes: [1, 2] },
  steps: [
    {
      text: 'A client talks to one server. Client A is connected to server 1, a follower. Only the leader may put changes in order, so the follower passes the write on.',
      button: 'Send create /config v1',
      script: [['type', 'A', 'create /config v1']],
      check: (run) =>
        configRequest(run) !== undefined && `The write went through server 1 to the leader, server ${run.leader?.id}.`,
    },
    {
      text: 'The leader gives the write the next zxid, and sends it to its followers as a *proposal*. Each server stores it in its log on disk. Watch the logs below the picture.',
      button: 'Let the leader propose it',
      check: (run) =>
        run.members.every((member) => member.log(20).some(({ zxid }) => zxid === configZxid(run))) &&
        `Entry ${zxidText(configZxid(run))} reached all three logs. It was ${formatServersHavingNode(run, '/config', 'v1') ? 'already committed' : 'not committed yet, so no tree had /config'}.`,
    },
    {
      text: 'Each follower answers with an acknowledgement, an *ack*. When a majority has the entry on disk, it can no longer be lost, and the leader *commits* it. The leader counts itself, too.',
      button: 'Deliver the acks',
      check: (run) => {
        const about = (kind: string): RecordedMessage[] =>
          messagesSentSince(run, kind, 0).filter(({ zxid }) => zxid === configZxid(run))
        const commitMs = about('commit')[0]?.sentMs ?? 0
        const count = about('ack').filter(({ endedMs, isLost }) => endedMs && !isLost && endedMs <= commitMs).length
        return count > 0 && `The leader committed after ${count} of 2 acks. With its own copy, that made ${count + 1} of 3.`
      },
    },
    {
      text: 'The leader tells its followers to commit. They apply the change to their *trees*, the data that clients can read. Server 1 then answers its client.',
      button: 'Deliver the commits',
      check: (run) => {
        const call = run.progress[0]?.call
        if (!call?.result || formatServersHavingNode(run, '/config', 'v1') !== '1, 2 and 3') return false
        return `Client A had its reply after ${durationText(Number(call.endedMs) - call.beganMs)}. Servers 1, 2 and 3 applied the change.`
      },
    },
    {
      text: 'A read is much simpler. The client’s own server answers it from its tree.',
      button: 'Let client B read /config',
      script: [['type', 'B', 'get /config']],
      check: (run, { beganMs, call }) =>
        call?.result === '"v1"' &&
        `Client B read "v1" in ${durationText(run.nowMs - beganMs)}, with ${run.traffic.history.filter(({ sentMs }) => sentMs >= beganMs).length} messages.`,
    },
  ],
  summary:
    'Every write goes through the leader, and is on the disks of a majority before any client sees it. A read needs only one server, so it is faster.',
}

export const quorumLesson: Lesson = {
  id: 'quorum',
  name: 'Quorum',
  title: 'A quorum: nothing works without a majority',
  setup: { voters: 4, observers: 0, homes: [1, 4] },
  steps: [
    {
      text: 'A *quorum* is more than half of the servers: here, 3 of 4. The leader, server 4, now loses its links to the others. Its client B still reaches it, and tries to write.',
      button: 'Cut off server 4, and write there',
      script: [
        ['isolate', '4'],
        ['type', 'B', 'create /lost 1'],
      ],
      check: (run, { beganMs, call }) => {
        const zxid = proposalZxid(run, 'create /lost', beganMs)
        if (call?.endedMs !== null || !hasLostEntry(run.member(4)) || zxid <= run.member(4).committedZxid) return false
        return `Server 4 logged entry ${zxidText(zxid)}, but its proposals could not get out. The entry was not committed, and client B had to wait.`
      },
    },
    {
      text: 'A leader sends *heartbeats*, small messages that show it is alive. The other three no longer hear them. They are a quorum, so they elect a new leader. For a moment two servers may say “leader”, because server 4 has not noticed yet. It cannot commit anything.',
      button: 'Wait, and let client A write',
      script: [(run) => (run.leader?.id ?? 4) < 4 && run.member(1).isServing, ['type', 'A', 'create /kept 2']],
      check: (run, { call }) => {
        if (run.progress[0]?.call?.error !== 'CONNECTION_LOSS' || run.member(4).role !== 'looking') return false
        if (!call?.result || formatServersHavingNode(run, '/kept', '2') !== '1, 2 and 3') return false
        return `Server ${run.leader?.id} took over, and servers 1, 2 and 3 stored /kept. Server 4 stepped down. B’s write ended with CONNECTION_LOSS: its connection closed without an answer, so B could not know the outcome.`
      },
    },
    {
      text: 'Server 4 still has the entry that no quorum has seen. See what becomes of it when the links work again.',
      button: 'Reconnect server 4',
      script: [(run) => hasLostEntry(run.member(4)), ['rejoin', '4'], (run) => run.member(4).role === 'follower'],
      check: (run) => {
        if (run.members.some(hasLostEntry) || run.member(4).dataOf('/kept') === null) return false
        return 'Server 4 became a follower. It dropped /lost from its log, and received /kept.'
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
      check: (run, { beganMs, call }) => {
        if (run.nowMs < beganMs + 8000 || call?.result || [1, 2].some((id) => run.member(id).role !== 'looking')) return false
        return `No. After ${durationText(run.nowMs - beganMs)}, servers 1 and 2 still had no leader, and the write had not succeeded. 2 of 4 is not more than half.`
      },
    },
  ],
  summary:
    'There can be only one majority, so two leaders can never both commit. Three servers survive one failure, four also survive only one, and five survive two. That is why ensembles have odd sizes.',
}

/** Describes the step's failover once exactly `lostCount` clients have disconnected and all have reconnected. False otherwise. */
function afterChange(run: Sandbox, { beganMs, epoch }: LessonProgress, lostCount: number): string | false {
  if (!hasNewLeader(run, epoch) || run.isBusy || !run.clients.every(({ zk }) => zk?.state === 'connected')) return false
  const changes = run.clients.map((client) => client.changes.filter(({ atMs }) => atMs >= beganMs))
  const hasExpiry = changes.flat().some(({ state }) => state === 'expired')
  if (hasExpiry || changes.filter((own) => own.length > 0).length !== lostCount) return false
  const times = changes.flat().map(({ atMs }) => atMs)
  const facts = `Server ${run.leader?.id} became the leader. ${lostCount} of 3 clients lost their connections`
  const gap = durationText(Math.max(...times) - Math.min(...times))
  return lostCount === 0 ? `${facts}.` : `${facts}, and all were back after ${gap}, with the same sessions.`
}

export const failoverLesson: Lesson = {
  id: 'leader-change',
  name: 'New leader',
  title: 'A change of leader, with and without kept connections',
  setup: { voters: 3, observers: 0, homes: [1, 3, 2] },
  steps: [
    {
      text: 'Before maintenance, an operator moves the leader to another server. By default, tskeeper’s servers keep their clients’ connections meanwhile. Watch the lines between the clients and the servers.',
      button: 'Move the leader',
      script: [['lead', '2'], (run) => run.leader?.id === 2],
      check: (run, progress) => afterChange(run, progress, 0),
    },
    {
      text: 'Apache ZooKeeper’s servers close all client connections when their leader changes. The setting `keepConnections=false` makes tskeeper do the same. It needs a restart.',
      button: 'Restart with keepConnections=false',
      script: [
        (run) => Boolean(run.properties.set('keepConnections', 'false')),
        ...(['kill', 'start'] as const).flatMap((verb) => ['1', '2', '3'].map((id) => [verb, id] as const)),
      ],
      check: (run, progress) => afterChange(run, progress, 3) && `All servers restarted, and elected server ${run.leader?.id}.`,
    },
    {
      text: 'Now move the leader again, and watch the clients.',
      button: 'Move the leader again',
      script: [['lead', '1'], (run) => run.leader?.id === 1],
      check: (run, progress) => afterChange(run, progress, 3),
    },
  ],
  summary:
    'The sessions survived the change of leader either way. With kept connections, the clients stayed on their servers. Without them, every client lost its connection, and had to find a server again.',
}

export const observersLesson: Lesson = {
  id: 'observers',
  name: 'Observers',
  title: 'An observer: a copy without a vote',
  setup: { voters: 3, observers: 1, homes: [1, 4] },
  steps: [
    {
      text: 'Servers 1 to 3 are *voters*. Server 4 is an *observer*: it has a copy of the data and serves client B, but the leader never asks it to confirm a write. It gets each change after the commit, in one message, an *inform*.',
      button: 'Let client B create /stock',
      script: [['type', 'B', 'create /stock 5']],
      check: (run, { beganMs, call }) => {
        const zxid = proposalZxid(run, 'create /stock', beganMs)
        if (!call?.result || formatServersHavingNode(run, '/stock', '5') !== '1, 2, 3 and 4') return false
        const receivers = (kind: string): string =>
          messagesSentSince(run, kind, beganMs)
            .flatMap((message) => (message.zxid === zxid ? message.to.name : []))
            .sort()
            .join(' and ')
        return `The proposal went to ${receivers('proposal')}, and an inform to ${receivers('inform')}. All four servers stored /stock.`
      },
    },
    {
      text: 'An observer answers reads from its own tree, like any other server. So more observers can serve more readers.',
      button: 'Let client B read /stock',
      script: [['type', 'B', 'get /stock']],
      check: (run, { beganMs, call }) =>
        call?.result === '"5"' && `Client B read "5" in ${durationText(run.nowMs - beganMs)}, without the leader.`,
    },
    {
      text: 'In the lesson on quorums, four voters could not survive two failures. Here the quorum is 2 of the 3 voters, and the observer does not count.',
      button: 'Kill servers 2 and 4, and write',
      script: [
        ['kill', '2'],
        ['kill', '4'],
        ['type', 'A', 'set /stock 4'],
      ],
      check: (run, { call }) =>
        Boolean(call?.result) &&
        formatServersHavingNode(run, '/stock', '4') === '1 and 3' &&
        'Servers 1 and 3 committed the write, although half of the servers were down.',
    },
    {
      text: 'The observer returns and catches up. Then a second voter dies. Again two servers run, but only one of them votes.',
      button: 'Start server 4, kill server 3',
      script: [['start', '4'], (run) => run.member(4).isServing && run.member(4).dataOf('/stock') === '4', ['kill', '3']],
      check: (run, { beganMs }) =>
        run.nowMs > beganMs + 8000 &&
        [1, 4].every((id) => run.member(id).role === 'looking') &&
        `After ${durationText(run.nowMs - beganMs)}, servers 1 and 4 had no leader. The observer could not replace a voter.`,
    },
  ],
  summary:
    'Observers add capacity for reads, for example in a distant data centre, and no write waits for them. They do not help the ensemble to survive failures: only voters do.',
}
