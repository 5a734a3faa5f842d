import { HISTORY_SHARE } from '@tskeeper/storage/directory/purge'
import { SET_ASIDE_RETAIN_DAYS } from '@tskeeper/storage/directory/quarantine/quarantine-removal'
import { type ConfigSection, setting } from '../config-entry.ts'

const KIB = 'KiB'

/** Ports, sessions and the disk. */
export const basicSettings: ConfigSection = {
  title: 'Basic and storage',
  entries: [
    setting(
      'tickTime',
      'integer',
      'The base unit of time. Default session timeouts, `initLimit` and `syncLimit` are multiples of it.',
      { default: '3000', unit: 'ms', min: 1 },
    ),
    setting(
      'dataDir',
      'path',
      'Directory of the snapshots and of `myid`. The snapshots are in its subdirectory `version-2`. This is the only required setting.',
    ),
    setting('dataLogDir', 'path', 'Directory of the transaction logs. A dedicated disk makes writes faster.', {
      defaultNote: '`dataDir`',
    }),
    setting(
      'clientPort',
      'port',
      'TCP port for clients. Without it the server opens no plain listener. 0 means any free port, or no port if `secureClientPort` is set.',
    ),
    setting(
      'clientPortAddress',
      'address',
      'Address to which `clientPort` is bound. `0.0.0.0` is every address, IPv4 and IPv6, unless `listenOnIPv4Only` is set.',
      { default: '0.0.0.0', protects: 'address' },
    ),
    setting('secureClientPort', 'port', 'TCP port for [TLS](tls.md) clients.', { protects: 'selection' }),
    setting('secureClientPortAddress', 'address', 'Address to which `secureClientPort` is bound.', {
      default: '0.0.0.0',
      protects: 'address',
    }),
    setting(
      'listenOnIPv4Only',
      'boolean',
      'Bind all ports that have a wildcard address or a host name to IPv4 only, except a name without an IPv4 address. If this is not set, `-Djava.net.preferIPv4Stack=true` in `JVMFLAGS`, `SERVER_JVMFLAGS` or the arguments does the same, but spares an explicit `::`, and the quorum and election ports while a member has only IPv6 addresses.',
      { property: true, default: 'false', protects: ['true'], strict: true },
    ),
    setting('clientPortListenBacklog', 'integer', "Length of the accept queue; -1 is the system's default.", {
      default: '-1',
      unit: 'connections',
    }),
    setting('maxClientCnxns', 'integer', 'Maximum number of connections from one client address; 0 means no limit.', {
      default: '60',
      unit: 'connections',
    }),
    setting('maxCnxns', 'integer', 'Maximum number of connections in total; 0 means no limit.', {
      property: true,
      default: '0',
      unit: 'connections',
      min: 0,
    }),
    setting('minSessionTimeout', 'integer', 'Shortest session timeout that a client can get.', {
      defaultNote: '2 ticks',
      unit: 'ms',
    }),
    setting('maxSessionTimeout', 'integer', 'Longest session timeout that a client can get.', {
      defaultNote: '20 ticks',
      unit: 'ms',
    }),
    setting('autopurge.snapRetainCount', 'integer', 'Number of snapshots that purging keeps, with the logs that they need.', {
      default: '3',
      unit: 'files',
      floor: 3,
    }),
    setting(
      'autopurge.purgeInterval',
      'hours',
      'Interval between purges of old snapshots and logs, in hours or with a unit, as in `30m`. The first purge runs at startup. Without this setting, only a full disk purges. If it is set to 0 or less, even a full disk deletes nothing, and the server exits.',
      { default: '0', unit: 'hours' },
    ),
    setting(
      'autopurge.setAsideRetainDays',
      'integer',
      'Days for which purging keeps [quarantined files](recovery.md#quarantined-files-in-set-aside). If the disk is still full after a purge, the server deletes the oldest folder sooner.',
      { default: String(SET_ASIDE_RETAIN_DAYS), unit: 'days', min: 0, protects: 'amount', strict: true },
    ),
    setting(
      'history.retain',
      'hours',
      'Purging keeps the logs of this period, and some snapshots, for [history](../using/history.md). In hours or with a unit, as in `7d` or `1d12h`.',
      { default: '0', unit: 'hours', protects: 'amount', strict: true },
    ),
    setting(
      'history.diskShare',
      'ratio',
      'Limits the files that `history.retain` keeps to this share of the disk space that would be free without them. The oldest are deleted first.',
      { default: String(HISTORY_SHARE), protects: 'amount', strict: true },
    ),
    setting(
      'history.journal',
      'boolean',
      'Record client connections and elections in small files in the log directory, for [history](../using/history.md).',
      { default: 'true', protects: ['true'], strict: true },
    ),
    setting(
      'history.resumeSizeInKb',
      'integer',
      'Size of the buffer of recent changes, from which [watches continue](../using/history.md#for-programs) after a lost connection. Another half of it keeps [the results of writes](../using/guarantees.md#writes-across-a-lost-connection). 0 turns both off.',
      { default: '8192', unit: KIB, min: 0, max: 262144 },
    ),
    setting(
      'snapCount',
      'integer',
      'The server takes a snapshot after a random number of transactions between half of this value and this value. Under continuous writes it first pauses for thirty times the duration of the last snapshot, at most ten seconds.',
      { property: true, default: '100000', unit: 'transactions', floor: 2 },
    ),
    setting(
      'snapSizeLimitInKb',
      'long',
      'The server also takes a snapshot when the logs have grown by this much; 0 or less turns the limit off.',
      { property: true, default: '4194304', unit: KIB },
    ),
    setting(
      'txnLogSizeLimitInKb',
      'long',
      'The server starts a new log file when the current one reaches this size; -1 means no limit.',
      { property: true, default: '-1', unit: KIB },
    ),
    setting('preAllocSize', 'long', 'Space that the server preallocates in a log file; 0 or less means none.', {
      property: true,
      default: '65536',
      unit: KIB,
    }),
    setting(
      'commitLogCount',
      'integer',
      'Number of committed transactions that the server keeps in memory, so that a follower can catch up from them.',
      { property: true, default: '500', unit: 'transactions', status: 'ensemble' },
    ),
    setting(
      'snapshotSizeFactor',
      'ratio',
      'A follower catches up from the logs if it needs at most this share of the size of a snapshot. Less than 0 turns this off.',
      { property: true, default: '0.33', status: 'ensemble' },
    ),
    setting(
      'snapshot.compression.method',
      'text',
      'Compression of new snapshots. The server reads snapshots of every kind, whatever the value.',
      { property: true, defaultNote: 'no compression', choices: ['', 'gz', 'snappy', 'CHECKED'] },
    ),
    setting('snapshot.trust.empty', 'boolean', 'Start even if there are logs but no snapshot (after an upgrade from 3.4).', {
      property: true,
      default: 'false',
    }),
    setting(
      'acceptLoss',
      'text',
      "Continue with [incomplete data](recovery.md#corrupt-snapshot-or-transaction-log). The value is the one in the server's message, such as `0x5-0x3c`, and accepts no other loss. Separate several with commas. This setting is specific to tskeeper.",
      { property: true, defaultNote: 'no loss is accepted' },
    ),
    setting(
      'awaitRestore',
      'boolean',
      "Reject clients until the first [restore](archive.md#disaster-recovery-after-losing-all-voters). It has no effect on a tree that has been restored, or has ever held clients' data. `tskeeper init --from` sets it. This setting is specific to tskeeper.",
      { property: true, default: 'false', protects: ['true'], strict: true },
    ),
    setting('serializeLastProcessedZxid.enabled', 'boolean', 'Write the last zxid into each snapshot.', {
      property: true,
      default: 'true',
    }),
    setting(
      'forceSync',
      'yes-no',
      'Sync the log to the disk before acknowledging a write. Only the exact value `no` turns this off. Writes are faster then, but a power failure loses some.',
      { property: true, default: 'yes' },
    ),
    setting('fsync.warningthresholdms', 'long', 'The server logs each sync of the transaction log that takes longer than this.', {
      property: true,
      aliases: ['fsync.warningthresholdms'],
      default: '1000',
      unit: 'ms',
    }),
    setting('datadir.autocreate', 'boolean', 'Create the data directories when they are missing.', {
      property: true,
      default: 'true',
      protects: ['false'],
    }),
    setting(
      'db.autocreate',
      'boolean',
      'With `false`, a server without data does not vote unless the file `initialize` is in its data directory.',
      { property: true, default: 'true', protects: ['false'] },
    ),
    setting('flushDelay', 'integer', 'Time to wait for more transactions before a sync of the log.', {
      property: true,
      default: '0',
      unit: 'ms',
      min: 0,
      status: 'no effect',
      note: 'While the disk is busy, the server collects transactions for one sync. It never waits for a timer.',
    }),
    setting('maxWriteQueuePollTime', 'integer', 'Idle time before a sync of the log.', {
      property: true,
      defaultNote: 'a third of `flushDelay`',
      unit: 'ms',
      status: 'no effect',
      note: 'While the disk is busy, the server collects transactions for one sync. It never waits for a timer.',
    }),
    setting('maxBatchSize', 'integer', 'Number of transactions that forces a sync of the log.', {
      property: true,
      default: '1000',
      unit: 'transactions',
      status: 'no effect',
      note: 'A sync starts as soon as the disk is free, whatever the number.',
    }),
    setting(
      'digest.enabled',
      'boolean',
      'Keep a running digest of the tree, write it into logs and snapshots, and compare it on every start.',
      { property: true, default: 'true' },
    ),
    setting('syncEnabled', 'boolean', 'Whether an observer keeps logs and snapshots on its disk.', {
      property: 'zookeeper.observer.syncEnabled',
      field: true,
      default: 'true',
      status: 'ensemble',
    }),
    setting('log.format', 'text', "Format of [the server's log](monitoring.md#the-log). `json` writes one object on each line.", {
      property: true,
      default: 'text',
      choices: ['text', 'json'],
    }),
  ],
}
