// Why seeds leave branches of a file unreached. `safety` marks those that decide on safety, which the generators should learn to reach.

const PEERS = "Apache's servers and earlier releases"
const INPUT = 'malformed input'
const IO = 'I/O errors'
const LATE = 'calls after a stop or a close'
const TYPES = 'fallbacks that only the types require'
const VIEWS = 'values and messages for operators and tests'
const SIZES = 'sizes that no simulation has'
const SETTINGS = 'settings that no simulation has'
const ARCHIVES = 'archives, which only directed tests have'
const DAMAGE = 'damaged or edited files'

function safety(subject: string): string {
  return `SAFETY: ${subject}`
}

const BY_FOLDER: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  'core/src/election': {
    'disk-status': [PEERS, SETTINGS],
    'disk-voting-policy': [safety('an incomplete disk beside an oracle')],
    'data-loss-check': [PEERS, 'a standalone server with damage'],
    electorate: [INPUT],
    'fast-leader-election': [VIEWS, LATE, INPUT, SIZES],
    'foreign-disk-voters': ["an ensemble that reaches an outsider's epoch"],
    'neighbour-guard': [PEERS, safety('meetings with a neighbour, of which the fault matrix has more')],
  },
  'core/src/member': {
    'member-lifecycle': [SETTINGS, LATE, 'violated invariants'],
    'leader-controller': ['violated invariants', 'an approval that comes after the election'],
    'learner-controller': [PEERS, LATE, 'violated invariants'],
    'election-backoff': [SETTINGS, IO],
    'epoch-skip': [safety('a restore that skips epochs')],
  },
  'core/src/session': {
    'session-id': ['ids that wrap around or collide'],
    'session-map': ['the removal of an unknown session'],
    'session-password': [INPUT, TYPES],
    'session-tracker': [VIEWS, safety('requests and reports that meet a session as it ends')],
    'session-idle-times': ['a confirmation that is older than the measured silence'],
  },
  'core/src/zab': {
    'committed-window': [VIEWS, SIZES, TYPES],
    'archive-observer': [ARCHIVES],
    'epoch-ack-disk-tracker': [safety('a leader that is outvoted in discovery')],
    'restore-epoch-rules': [INPUT, safety('a restore that skips epochs or ends sessions')],
    'leader-transfer': [PEERS, TYPES, VIEWS],
    'server-join-times': ['a resumption on a server outside the configuration'],
    'retained-connections': [SETTINGS, safety('a session that moves or expires during a change of leader')],
    leader: [PEERS, INPUT, LATE, VIEWS, 'the last epoch'],
    learner: [PEERS, INPUT, LATE, 'the last epoch'],
    'learner-links': [LATE],
    'learner-sync': [PEERS, SETTINGS, SIZES],
    'fast-heartbeats': [PEERS],
    'history-comparison': [PEERS, TYPES],
    'observer-master': [INPUT, LATE, 'observers that are silent, too many, or know newer members'],
    'packet-data': [PEERS, TYPES],
    'reachable-voters': ['handovers and reconfigurations of a leader that is alone'],
    'unanswered-requests': [safety('writes of a session that has moved away and back')],
    'committed-window-memory': [SIZES],
    'zxid-queue': [TYPES],
  },
  'server/src': {
    'standalone-server': [VIEWS, 'an orderly stop', safety('a restore, and a start without data')],
  },
  'server/src/ensemble': {
    'client-frontend': [SETTINGS],
    'archive-member-policy': [ARCHIVES],
    'disk-probe': [IO],
    'membership-store': [IO, DAMAGE, LATE],
    'ensemble-membership': ['a proposed configuration that an older proposal replaces'],
    'join-status-reporter': [VIEWS],
    'epoch-store': [IO, safety('data that a running member sets aside')],
    'leader-transfer-tracker': [LATE],
    'new-disk-permission': [TYPES],
    'local-history': [IO, SIZES],
    'peer-components': [SETTINGS, VIEWS, IO],
    'peer-admin-view': [VIEWS],
    'quorum-peer': [SETTINGS, VIEWS, IO, LATE, safety('data that a running member sets aside, and an accepted loss')],
    'read-only-service': [VIEWS],
    role: [INPUT],
    'election/election-handshake-reader': [INPUT, LATE],
    'election/election-handshakes': [SETTINGS, INPUT, SIZES, LATE],
    'election/peer-screening': [VIEWS, SIZES, 'one history under two cluster IDs'],
    'election/election-link': [INPUT, LATE],
    'election/election-links': [SETTINGS, PEERS, SIZES, LATE],
    'election/election-listener': [SETTINGS, IO, LATE],
    'election/election-service': [SETTINGS, INPUT, 'a member that changes its address'],
    'election/oracle': [VIEWS, 'the read with a timeout of real disks'],
    'sync/catch-up-stream': [IO, LATE, safety('a gap in the log; the schedules reach the decision in the core')],
    'sync/member-packet-limits': [PEERS],
    'sync/observer-link': [VIEWS],
    'sync/observer-master-service': [SETTINGS, PEERS, IO, VIEWS],
    'sync/learner-sync-sender': [SIZES, PEERS, IO, SETTINGS],
    'leader/backup-receiver': [INPUT, IO],
    'leader/archive-monitor': [ARCHIVES],
    'leader/leader-role': [VIEWS, PEERS, IO, LATE],
    'leader/active-leader': [PEERS, IO, 'a list of members from a later epoch'],
    'leader/quorum-port-bind-monitor': [SETTINGS, LATE],
    'leader/learner-connections': [SETTINGS, PEERS, LATE],
    'leader/learner-requests': [INPUT, safety('a resumption or a write that meets the end of its session')],
    'leader/leader-disk-check': ['a disk that hangs for seconds under load'],
    'learner/leader-upstream': [PEERS, SETTINGS, SIZES],
    'learner/tree-replacement': [VIEWS],
    'learner/learner-history-reporter': [PEERS],
    'learner/learner-role': [PEERS, INPUT, IO, LATE, VIEWS, safety('refused truncations, and a backlog that drops clients')],
    'learner/learner-master-connector': [SETTINGS, 'a proxy that keeps closing connections'],
    'learner/proposed-configs': [INPUT, PEERS],
    'learner/unknown-transaction-check': [INPUT, 'transactions of later releases'],
    'link/authenticated-network': [SETTINGS],
    'link/archive-packets': [ARCHIVES],
    'link/backup-packets': [PEERS, IO],
    'link/leader-connector': [SETTINGS, LATE],
    'link/learner-packets': ['a request without a connection'],
    'link/link-metrics': [VIEWS],
    'link/learner-master-packets': [PEERS],
    'link/dns-caching-network': [SETTINGS, SIZES],
    'link/quorum-link': [SIZES, INPUT, LATE],
    'link/snapshot-stream': [INPUT],
    'restore/backup-sender': [INPUT, 'a leader that fails during the upload'],
    'restore/ensemble-restore': [IO, SIZES, safety('a leader that loses its quorum during a restore')],
  },
  'storage/src/directory': {
    'data-directories': [INPUT, IO, SETTINGS],
    'misplaced-data': [VIEWS],
    'pinned-files': [safety('a directory that is swapped under a running server')],
    'swapped-directory': [safety('a directory that is swapped under a running server')],
    'directory-lock': [IO, safety('two servers on one directory')],
    'disk-inspection': [IO, VIEWS, 'a standalone server with damage'],
    'disk-owner': [PEERS],
    'disk-record': [IO],
    'quarantine/earlier-history': [DAMAGE, 'queries of the history'],
    'quarantine/empty-history': [DAMAGE, SETTINGS],
    'epoch-files': [PEERS, IO, safety('epoch files that are damaged together with the record')],
    'heartbeat-file': [DAMAGE, IO],
    'quarantine/history-switch': [safety('a crash in the middle of the change')],
    'cluster-id': [DAMAGE, 'data that a running member sets aside'],
    'log-location': [IO, DAMAGE, safety('a log volume that is swapped')],
    'logs-behind-snapshot': [PEERS],
    purge: [IO, SETTINGS],
    recovery: [PEERS, IO, SETTINGS],
    'quarantine/quarantine-folder': [IO, DAMAGE],
    'quarantine/quarantine-removal': [IO, 'set-aside data on a full disk'],
    'txn-log-truncate': [IO, PEERS, safety('snapshots that end after the cut')],
  },
}

/** By the path of the file under `packages`. */
export const REASONS: ReadonlyMap<string, string> = new Map(
  Object.entries(BY_FOLDER).flatMap(([folder, files]) =>
    Object.entries(files).map(([file, reasons]) => [`${folder}/${file}.ts`, reasons.join('; ')] as const),
  ),
)
