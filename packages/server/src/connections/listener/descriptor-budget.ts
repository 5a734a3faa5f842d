// Divides the process's limit of open files, so that connections cannot take the descriptors that the server needs for itself:
//
//   0 | open at start | clients | probes | ceiling | HTTP ports | members, handshakes | member ceiling | logs, snapshots, history | limit

import { HTTP_CONNECTIONS_MAX } from '../../runtime/node/http-connection-limiter.ts'
import type { OpenFiles } from '../../runtime/runtime.ts'

/** Reserved for transaction logs, snapshots, directories, the journal, the audit log, and threads that start later. */
const FILES = 32
/** Reserved for each member: election and quorum links, a log file for its synchronisation, and console requests. */
const PER_MEMBER = 6
/** Reserved for the event loop and listeners of each I/O thread, which may not be open yet. */
const PER_THREAD = 6
const PROBES_MAX = 256
const HANDSHAKES_MIN = 16
const HANDSHAKES_MAX = 256
/** Each kind of connection gets at least this many descriptors, even if the limit is too low for the reserves. */
const SHARE_MIN = 4

export interface DescriptorBudget {
  /** Client sockets with this descriptor or a higher one are closed at once. */
  readonly ceiling: number
  /** The most connections that may have a session. */
  readonly clientsMax: number
  /** The most additional connections on the client ports: four-letter words, and connections that are closing. */
  readonly probesMax: number
  /** The most connections on each HTTP port. */
  readonly httpMax: number
}

export interface DescriptorBudgetInput {
  readonly memberCount: number
  readonly httpPortCount: number
  readonly threadCount: number
}

/** Divides the limit of open files among clients, probes and HTTP ports. `files` is null if the system reports no limit. */
export function descriptorBudget(
  files: OpenFiles | null,
  { memberCount, httpPortCount, threadCount }: DescriptorBudgetInput,
): DescriptorBudget {
  const { count, limit } = files ?? { count: 0, limit: Number.POSITIVE_INFINITY }
  const share = (parts: number, max: number): number => Math.min(max, Math.max(SHARE_MIN, Math.floor(limit / parts)))
  const httpMax = share(16 * Math.max(1, httpPortCount), HTTP_CONNECTIONS_MAX)
  const probesMax = share(16, PROBES_MAX)
  const serverCount = FILES + PER_MEMBER * memberCount
  // The kernel assigns the lowest free descriptor, so leave space below `ceiling` for half of the server's own files and links.
  const belowCount = count + PER_THREAD * threadCount + Math.ceil(serverCount / 2) + probesMax
  const handshakeCount = memberCount === 0 ? 0 : electionHandshakesMax(files)
  const clientsMax = Math.max(SHARE_MIN, limit - serverCount - handshakeCount - httpPortCount * httpMax - belowCount)
  return { ceiling: belowCount + clientsMax, clientsMax, probesMax, httpMax }
}

/** The most connections on the election port whose callers have yet to identify themselves. */
export function electionHandshakesMax(files: OpenFiles | null): number {
  return Math.min(HANDSHAKES_MAX, Math.max(HANDSHAKES_MIN, Math.floor((files?.limit ?? Number.POSITIVE_INFINITY) / 32)))
}

/**
 * The lowest descriptor that the ports for members refuse. It also bounds the quorum port, and TLS and SASL handshakes. If the limit is too
 * low for the reserves, members come first: a server without them has nothing to log.
 */
export function memberCeiling({ count, limit }: OpenFiles): number {
  return Math.max(limit - FILES, count + 2 * FILES)
}
