// The words that show the server's configuration and status, and those of the trace mask.

import { bareHexText } from '@tskeeper/protocol/basics'
import { VERSION_TEXT } from '../../config/version.ts'
import type { EnvironmentView } from '../../runtime/node/system-info.ts'
import { formatMntrValue, mntrEntries } from '../../telemetry/metrics/mntr-entries.ts'
import { defineFourLetterWord, type FourLetterWord, NOT_SERVING_TEXT } from '../four-letter-word-definition.ts'

const NOT_AVAILABLE = '<NA>'
const BYTES_PER_MEGABYTE = 1024 * 1024

/**
 * Information about the machine and the process. The keys and their order are those of Apache's server; the ones that begin with
 * `java` describe the JavaScript runtime, or say `<NA>`.
 * ```
 * Environment:
 * zookeeper.version=3.9.5-tskeeper.0.12.0, built on 2027-01-09 00:00 UTC
 * host.name=node-1.example.com
 * java.version=26.15.0
 * ```
 */
export const envi: FourLetterWord = defineFourLetterWord(
  'envi',
  'version, host, operating system, user, memory',
  (view) => ['Environment:', ...environmentEntries(view.environment()).map(([key, value]) => `${key}=${value}`), ''].join('\n'),
  { notServingText: null },
)

/** Keys and values, in the order of Apache's server. */
export function environmentEntries(environment: EnvironmentView): readonly (readonly [string, string])[] {
  return [
    ['zookeeper.version', VERSION_TEXT],
    ['host.name', environment.hostName],
    ['java.version', environment.runtimeVersion],
    ['java.vendor', environment.runtimeName],
    ['java.home', NOT_AVAILABLE],
    ['java.class.path', NOT_AVAILABLE],
    ['java.library.path', NOT_AVAILABLE],
    ['java.io.tmpdir', NOT_AVAILABLE],
    ['java.compiler', NOT_AVAILABLE],
    ['os.name', environment.osName],
    ['os.arch', environment.osArchitecture],
    ['os.version', environment.osVersion],
    ['user.name', environment.userName],
    ['user.home', environment.userHome],
    ['user.dir', environment.workingDirectory],
    ['os.memory.free', megabytes(environment.memoryFreeBytes)],
    ['os.memory.max', megabytes(environment.memoryMaxBytes)],
    ['os.memory.total', megabytes(environment.memoryTotalBytes)],
    ['node.version', environment.runtimeVersion],
    // Apache's 3.10 has renamed the three keys `os.memory.*`.
    ['jvm.memory.free', megabytes(environment.memoryFreeBytes)],
    ['jvm.memory.max', megabytes(environment.memoryMaxBytes)],
    ['jvm.memory.total', megabytes(environment.memoryTotalBytes)],
  ]
}

function megabytes(sizeBytes: number): string {
  return `${Math.floor(sizeBytes / BYTES_PER_MEGABYTE)}MB`
}

/**
 * The effective configuration, one `key=value` per line:
 * ```
 * clientPort=2181
 * secureClientPort=-1
 * dataDir=/var/lib/zk/version-2
 * ```
 */
export const conf: FourLetterWord = defineFourLetterWord('conf', 'the effective configuration', (view) =>
  view.configurationText(),
)

/**
 * ```
 * datadir_size: 67109358
 * logdir_size: 67109358
 * ```
 */
export const dirs: FourLetterWord = defineFourLetterWord(
  'dirs',
  'bytes of the files in the data and log directories, preallocated space included',
  (view) => `datadir_size: ${view.dataDirectorySizeBytes()}\nlogdir_size: ${view.logDirectorySizeBytes()}\n`,
)

/**
 * Lets the CLI discover the admin port, whose `diagnosis` must report the same instance. Like `srvr`, it cannot
 * be disabled. It reveals no more than a port scan.
 * ```
 * {"instance":"kP3x...","admin":{"port":8080,"schemes":["http"],"path":"/commands"}}
 * ```
 */
export const admn: FourLetterWord = {
  ...defineFourLetterWord(
    'admn',
    'the admin port as JSON, for `tskeeper status` and other commands; specific to tskeeper, and always allowed',
    (view) => `${JSON.stringify({ instance: view.instanceId, admin: view.adminEndpoint })}\n`,
    { notServingText: null },
  ),
  isGuarded: false,
}

/** `imok`, without a newline. It means that the process is running, not that it is serving. */
export const ruok: FourLetterWord = defineFourLetterWord('ruok', '`imok` if the process is alive', () => 'imok', {
  notServingText: null,
})

/** `rw`, `ro` or `null` (not serving), without a newline. Clients in read-only mode use it to find a writable server. */
export const isro: FourLetterWord = defineFourLetterWord(
  'isro',
  '`rw` if clients may write, `ro` if they may only read, `null` while not serving',
  (view) => (view.servingState === 'read-only' ? 'ro' : 'rw'),
  { notServingText: 'null' },
)

/**
 * All metrics, one tab-separated key and value per line:
 * ```
 * zk_version      3.9.5-tskeeper.0.12.0, built on 2027-01-09 00:00 UTC
 * zk_server_state standalone
 * zk_avg_latency  0.7013
 * ```
 */
export const mntr: FourLetterWord = defineFourLetterWord('mntr', 'all metrics', (view) => {
  const { mode, peerState, observerMasterId, metrics, readings } = view
  const entries = mntrEntries({ version: VERSION_TEXT, mode, peerState, observerMasterId, metrics, readings })
  return entries.map((entry) => `zk_${entry.name}\t${formatMntrValue(entry)}\n`).join('')
})

/**
 * Digests of the tree, one for each zxid that is a multiple of 128, newest last. Servers of one ensemble must agree
 * on every line.
 * ```
 * 80: 10970780714
 * ```
 */
export const hash: FourLetterWord = defineFourLetterWord(
  'hash',
  'digests of the tree by zxid, to compare servers',
  (view) => Array.from(view.digestHistory(), ({ zxid, digest }) => `${bareHexText(zxid)}: ${digest}\n`).join(''),
  { notServingText: NOT_SERVING_TEXT },
)

// The trace mask selects the messages that Apache's server traces. Its bits are 2: client requests, 8: client pings, 16: leader
// packets, 32: sessions, 64: watch events, 128: leader pings. This server only stores the mask.

const MASK_BYTES = 8

/** The mask in decimal, without a line end: `306`. */
export const gtmk: FourLetterWord = defineFourLetterWord('gtmk', 'the trace mask', (view) => view.traceMask.toString(), {
  notServingText: null,
})

/** Sets the mask to the signed 64-bit number that follows the word, and returns it. The reply is empty if bytes are missing. */
export const stmk: FourLetterWord = defineFourLetterWord(
  'stmk',
  'sets the trace mask to the 8 bytes that follow (big-endian)',
  (view, extra) => {
    if (extra.length < MASK_BYTES) return ''
    view.traceMask = new DataView(extra.buffer, extra.byteOffset, MASK_BYTES).getBigInt64(0)
    return view.traceMask.toString()
  },
  { argumentByteCount: MASK_BYTES, notServingText: null },
)

/** The bytes that telnet sends when the user interrupts it. The server closes the connection without a reply. */
export const telnetClose: FourLetterWord = {
  name: 'telnet close',
  code: 0xfff4fffd | 0,
  meaning: 'closes the connection; telnet sends these bytes (ff f4 ff fd) when the user interrupts it',
  argumentByteCount: 0,
  isGuarded: false,
  notServingText: null,
  answer: () => '',
}
