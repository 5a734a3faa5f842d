// The reports of `top`, and their combination into one view of the ensemble. `tskeeper top` and the console's page both show that
// view, so this module needs nothing of Node. The names of fields are those of the JSON output.

import { heaviestSubtrees, type SubtreeFigures, weighByRequests, weighBySize } from './subtree-tally.ts'

/** All connections with the same address and users. A report has counts, and the view has rates per second. */
export type ClientLoad = {
  readonly address: string
  /** Such as `digest:app`; empty without a login, and null if the caller may not see it. */
  readonly user: string | null
  requests: number
  bytes_in: number
  bytes_out: number
  /** The total time that the connections have waited for the write budget. */
  held_ms: number
  new_connections: number
  /** `connections` and `watches` are counts at the end of the measurement, never rates. */
  connections: number
  watches: number
  /** The open connection with the most requests. */
  busiest_session: { readonly id: string; readonly port: number; readonly requests: number } | null
}

/** One member's measurement. */
export type TopReport = {
  readonly seconds: number
  /** The last zxid that the member has applied. */
  readonly zxid: number
  /** The requests of all clients, also of those that are not listed. */
  readonly requests: number
  readonly clients: readonly ClientLoad[]
  /** Reads and writes of this member's clients, estimated from samples. */
  readonly busy: readonly SubtreeFigures[]
  /** Nodes and bytes that were added; negative if more were removed. */
  readonly growth: readonly SubtreeFigures[]
  /** Nodes and bytes; null while a large tree is still being counted. */
  readonly sizes: readonly SubtreeFigures[] | null
}

export interface SubtreeSize {
  readonly path: string | null
  readonly nodes: number
  readonly bytes: number
}

/** All figures are per second, except in `largest`. See `SubtreeFigures` for the meaning of a path. */
export interface TopView {
  readonly seconds: number
  /** The time that `growing` covers. */
  readonly growth_seconds: number
  readonly requests: number
  readonly clients: readonly ClientLoad[]
  readonly busiest: readonly { readonly path: string | null; readonly reads: number; readonly writes: number }[]
  readonly growing: readonly SubtreeSize[]
  readonly largest: readonly SubtreeSize[] | null
}

const ROWS_MAX = 10
/** Growth is averaged over this many measurements, about a minute. A slow leak does not show in each of them. */
const GROWTH_REPORTS_MAX = 30

/** Turns successive rounds of reports into views. */
export class TopViewer {
  private recent: readonly TopReport[] = []

  /** `reports` has one report of each member that answered, and must not be empty. */
  next(reports: readonly TopReport[]): TopView {
    // All members have the same tree, so one member's report is enough for its figures.
    const newestFirst = reports.toSorted((left, right) => right.zxid - left.zxid)
    this.recent = [...newestFirst.slice(0, 1), ...this.recent].slice(0, GROWTH_REPORTS_MAX)
    const growthSeconds = this.recent.reduce((sum, { seconds }) => sum + seconds, 0)
    const growth = this.recent.flatMap((report) => report.growth)
    const sizes = newestFirst.find((report) => report.sizes !== null)?.sizes ?? null
    const busy = reports.flatMap(({ busy: all, seconds }) =>
      all.map(([path, reads, writes]): SubtreeFigures => [path, reads / seconds, writes / seconds]),
    )
    const clients = new ClientLoadTally()
    for (const report of reports) for (const client of report.clients) clients.add(ratesOf(client, report.seconds))
    return {
      seconds: rounded(Math.max(...reports.map(({ seconds }) => seconds))),
      growth_seconds: rounded(growthSeconds),
      requests: rounded(reports.reduce((sum, { requests, seconds }) => sum + requests / seconds, 0)),
      clients: clients.busiest(ROWS_MAX).map((client) => ratesOf(client, 1)),
      busiest: heaviestSubtrees(busy, weighByRequests)
        .slice(0, ROWS_MAX)
        .map(([path, reads, writes]) => ({ path, reads: rounded(reads), writes: rounded(writes) })),
      growing: sizeRows(growth, growthSeconds),
      largest: sizes === null ? null : sizeRows(sizes, 1),
    }
  }
}

function sizeRows(figures: readonly SubtreeFigures[], divisor: number): SubtreeSize[] {
  return heaviestSubtrees(figures, weighBySize)
    .slice(0, ROWS_MAX)
    .map(([path, nodes, bytes]) => ({ path, nodes: rounded(nodes / divisor), bytes: rounded(bytes / divisor) }))
}

function ratesOf(client: ClientLoad, seconds: number): ClientLoad {
  const session = client.busiest_session
  return {
    ...client,
    requests: rounded(client.requests / seconds),
    bytes_in: rounded(client.bytes_in / seconds),
    bytes_out: rounded(client.bytes_out / seconds),
    held_ms: rounded(client.held_ms / seconds),
    new_connections: rounded(client.new_connections / seconds),
    busiest_session: session === null ? null : { ...session, requests: rounded(session.requests / seconds) },
  }
}

function rounded(value: number): number {
  return Math.round(value * 100) / 100
}

const CLIENTS_MAX = 2048

/** Sums the load by address and user. At `CLIENTS_MAX` entries, it drops the least active clients. */
export class ClientLoadTally {
  private clients = new Map<string, ClientLoad>()

  /** Adds a client's load. The tally takes ownership of `load`, and may modify it. */
  add(load: ClientLoad): void {
    const key = keyOf(load)
    const sum = this.clients.get(key)
    if (sum === undefined) {
      if (this.clients.size >= CLIENTS_MAX)
        this.clients = new Map(this.busiest(CLIENTS_MAX / 4).map((each) => [keyOf(each), each]))
      this.clients.set(key, load)
      return
    }
    sum.requests += load.requests
    sum.bytes_in += load.bytes_in
    sum.bytes_out += load.bytes_out
    sum.held_ms += load.held_ms
    sum.new_connections += load.new_connections
    sum.connections += load.connections
    sum.watches += load.watches
    if ((load.busiest_session?.requests ?? -1) > (sum.busiest_session?.requests ?? -1)) sum.busiest_session = load.busiest_session
  }

  /** The `count` clients with the most requests, followed by the few others that lead in bytes, watches or new connections. */
  busiest(count: number): ClientLoad[] {
    const all = [...this.clients.values()].sort((left, right) => right.requests - left.requests)
    const leaders = (figure: (client: ClientLoad) => number): ClientLoad[] =>
      all
        .filter((client) => figure(client) > 0)
        .sort((left, right) => figure(right) - figure(left))
        .slice(0, Math.ceil(count / 5))
    const chosen = new Set([
      ...all.slice(0, count),
      ...leaders((client) => client.bytes_in + client.bytes_out),
      ...leaders((client) => client.watches),
      ...leaders((client) => client.new_connections),
    ])
    return all.filter((client) => chosen.has(client))
  }
}

function keyOf({ address, user }: ClientLoad): string {
  return user === null ? address : `${address} ${user}`
}
