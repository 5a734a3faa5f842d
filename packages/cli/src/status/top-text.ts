// The tables of `tskeeper top`.

import { shownText } from '@tskeeper/protocol/basics'
import type { ClientLoad, TopView } from '@tskeeper/server/internal/admin/console/api'

interface QueriedMember {
  /** Null for a standalone server, and if it is unknown. */
  readonly id: number | null
  readonly address: string
}

export interface AbsentMember extends QueriedMember {
  readonly problem: string
}

/** The output of `--json`. */
export interface TopOutput extends TopView {
  /** The members whose clients are counted. */
  readonly members: readonly QueriedMember[]
  readonly absent: readonly AbsentMember[]
}

interface Screen {
  readonly rows: number
  readonly columns: number
}

interface Table {
  readonly head: readonly string[]
  readonly rows: readonly (readonly string[])[]
  /** The number of leading columns that are numeric, and so right-aligned. */
  readonly numberCount: number
  readonly ifEmpty: string
}

const HIDDEN = '(hidden)'
const NUMBER_WIDTH = 9
/** Clients whose writes are throttled for fewer milliseconds per second than this are not reported. */
const HELD_MS_MIN = 10

/** Formats the output as lines. If `screen` is given, truncates them to its height and width. */
export function formatTopOutput(top: TopOutput, screen: Screen | null = null): string[] {
  const { members, absent, clients, busiest, growing, largest } = top
  const memberCount = members.length + absent.length
  const source = memberCount === 1 ? members[0]?.address : `${members.length} of ${memberCount} members`
  const isHiding =
    clients.some(({ user }) => user === null) || [...busiest, ...growing, ...(largest ?? [])].some(({ path }) => path === null)
  const notes = [
    `${countText(top.requests)} requests/s at ${source}, measured for ${Math.round(top.seconds)} s`,
    ...absent.map(({ problem }) => `Not counted: ${problem}`),
    ...heldNotes(clients),
    ...(isHiding ? [`${HIDDEN}: set TSKEEPER_AUTH to a login that may read these nodes.`] : []),
  ].map(shownText)
  const tables: Table[] = [
    {
      head: ['REQ/S', 'IN/S', 'OUT/S', 'WATCHES', 'CONNS', 'NEW/S', 'CLIENT', 'USER', 'BUSIEST SESSION'],
      rows: clients.map(clientRow),
      numberCount: 6,
      ifEmpty: 'no clients',
    },
    {
      head: ['READS/S', 'WRITES/S', 'BUSIEST SUBTREES'],
      rows: busiest.map(({ path, reads, writes }) => [countText(reads), countText(writes), path ?? HIDDEN]),
      numberCount: 2,
      ifEmpty: 'no requests for nodes',
    },
    {
      head: ['NODES/S', 'DATA/S', `GROWING SUBTREES (last ${Math.round(top.growth_seconds)} s)`],
      rows: growing.map(({ path, nodes, bytes }) => [countText(nodes), bytesText(bytes), path ?? HIDDEN]),
      numberCount: 2,
      ifEmpty: 'nothing grows',
    },
    {
      head: ['NODES', 'DATA', 'LARGEST SUBTREES'],
      rows: (largest ?? []).map(({ path, nodes, bytes }) => [countText(nodes), bytesText(bytes), path ?? HIDDEN]),
      numberCount: 2,
      ifEmpty: 'the tree is still being counted',
    },
  ]
  const columns = (screen?.columns ?? Number.POSITIVE_INFINITY) - 1
  const linesWith = (rowsMax: number): string[] => [
    ...notes.flatMap((note) => (screen === null ? note : wrapped(note, Math.max(columns, 2)))),
    ...tables.flatMap((table) => ['', ...tableLines(table, rowsMax, columns)]),
  ]
  let rowsMax = Math.max(...tables.map(({ rows }) => rows.length), 1)
  while (screen !== null && rowsMax > 1 && linesWith(rowsMax).length >= screen.rows) rowsMax--
  return linesWith(rowsMax)
}

function heldNotes(clients: readonly ClientLoad[]): string[] {
  const held = clients.flatMap(({ address, user, held_ms: heldMs }) =>
    heldMs < HELD_MS_MIN ? [] : `${`${address} ${user ?? HIDDEN}`.trimEnd()} (${countText(heldMs)} ms/s)`,
  )
  return held.length === 0 ? [] : [`Writes held back: ${held.join(', ')}`]
}

/** Breaks lines between words, and a longer word anywhere. */
function wrapped(text: string, columns: number): string[] {
  return text.match(new RegExp(`\\S.{0,${columns - 1}}(?= |$)|\\S{${columns}}`, 'g')) ?? []
}

function clientRow(client: ClientLoad): string[] {
  const { requests, busiest_session: session } = client
  const share = session === null || requests === 0 ? '' : ` (${Math.round((100 * session.requests) / requests)} %)`
  return [
    countText(requests),
    ...[client.bytes_in, client.bytes_out].map(bytesText),
    ...[client.watches, client.connections, client.new_connections].map(countText),
    client.address,
    client.user === '' ? '-' : (client.user ?? HIDDEN),
    session === null ? '-' : `${session.id}, port ${session.port}${share}`,
  ]
}

function tableLines({ head, rows, numberCount, ifEmpty }: Table, rowsMax: number, columns: number): string[] {
  const body = rows.length > 0 ? rows.slice(0, rowsMax) : [[...new Array<string>(numberCount).fill(''), `(${ifEmpty})`]]
  const cells = [head, ...body].map((row) => row.map(shownText))
  const widths = head.map((_, column) => Math.max(...cells.map((row) => row[column]?.length ?? 0), column < 2 ? NUMBER_WIDTH : 0))
  const padded = (cell: string, column: number): string =>
    column < numberCount ? cell.padStart(widths[column] ?? 0) : cell.padEnd(widths[column] ?? 0)
  const lineOf = (row: readonly string[]): string => row.map(padded).join('  ').trimEnd()
  const cut = (line: string): string => (line.length > columns ? `${line.slice(0, columns - 1)}…` : line)
  const lines = cells.map(lineOf)
  if (lines.every((line) => line.length <= columns)) return lines
  // Truncate paths in the middle, because their end is the most informative part.
  const half = Math.floor(columns / 2)
  if (head.length === numberCount + 1)
    return lines.map((line) => (line.length > columns ? `${line.slice(0, columns - half - 1)}…${line.slice(-half)}` : line))
  // The last column does not fit, so only its first value is shown.
  const last = `  ${head.at(-1)?.toLowerCase()} of the first row: ${cells[1]?.at(-1)}`
  return [...cells.map((row) => lineOf(row.slice(0, -1))), ...(rows.length > 0 ? [last] : [])].map(cut)
}

/** `0.03`, `2.5`, `12,345` */
function countText(value: number): string {
  return value.toLocaleString('en', Math.abs(value) < 10 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 })
}

/** `512 B`, `1.5 KiB` */
function bytesText(bytes: number): string {
  const unit = [1, 2, 3].filter((power) => Math.abs(bytes) >= 1024 ** power).length
  return `${countText(bytes / 1024 ** unit)} ${['B', 'KiB', 'MiB', 'GiB'][unit]}`
}
