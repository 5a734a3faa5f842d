// `tskeeper history`: lists the changes of a node, newest first, and the sessions that made them.

import type { Change } from '@tskeeper/history/node-change'
import { BufferedOutput } from '../command/buffered-output.ts'
import { CommandError } from '../command/command-error.ts'
import { type CommandLine, readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { dataChangeText, isDisplayTruncated } from '../text/change-text.ts'
import { POINT_IN_TIME_HELP, parsePointInTime } from '../text/time-arguments.ts'
import { changeJson, logCoverageJson, logGapJson, nodeOriginJson, sessionJson, unknownAclsJson } from './history-json.ts'
import { HISTORY_LOCATION_OPTIONS, locateHistory, singlePathArgument } from './history-location.ts'
import { changeText, logCoverageText, logGapText, nodeOriginText, sessionText, unknownAclsText } from './history-text.ts'
import { queryHistory, revealsLogGap } from './query-history.ts'

/** This many changes are printed as soon as they are found. Later ones are buffered. */
const PROMPT_COUNT = 50

const SYNTAX = {
  command: 'tskeeper history',
  operands: 'PATH',
  description:
    'Lists every change of a node, newest first, with its time, zxid and session. Then lists those sessions.\n' +
    `MOMENT is ${POINT_IN_TIME_HELP}.`,
  options: {
    recursive: { short: 'R', help: "include the node's descendants" },
    since: { value: 'MOMENT', help: 'list the changes from this moment on' },
    until: { value: 'MOMENT', help: 'list the changes up to this moment' },
    count: { short: 'n', value: 'COUNT', help: 'list at most this many changes' },
    json: { help: 'print one JSON object per line: the changes, then the sessions, then the start of the logs' },
    ...HISTORY_LOCATION_OPTIONS,
  },
} as const

export async function runHistory(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const output = new BufferedOutput(environment)
  const changes = new ChangeFormatter((text) => output.write(text))
  try {
    return await print(given, output, changes, environment)
  } finally {
    changes.flush()
    output.flush()
  }
}

async function print(
  { values, positionals }: CommandLine<typeof SYNTAX>,
  output: BufferedOutput,
  changes: ChangeFormatter,
  environment: Environment,
): Promise<number> {
  const { recursive: isRecursive = false, json: isJson } = values
  const typed = singlePathArgument(positionals, SYNTAX)
  const nowMs = Date.now()
  const since =
    values.since === undefined ? null : parsePointInTime('--since', values.since, nowMs, (line) => environment.error(line))
  const until = values.until === undefined ? null : parsePointInTime('--until', values.until, nowMs)
  const countMax = countOf(values.count)
  const { place: location, path } = await locateHistory(values, typed, environment)
  const query = { ask: 'changes', path, isRecursive, since, until, countMax } as const
  let changeCount = 0
  let sessionCount = 0
  let isIncomplete = false
  let mayHide = false
  for await (const item of queryHistory(location, query, environment)) {
    if (environment.isOutClosed?.()) return 0
    if (item.item === 'denied') throw new CommandError(`You may not read ${path}`)
    isIncomplete ||= revealsLogGap(item)
    mayHide ||= item.item === 'unknown-acls'
    if (item.item !== 'change') changes.flush()
    if (item.item === 'change') {
      if (isJson) output.write(changeJson(item.change))
      else changes.add(item.change, changeText(item.change, isRecursive))
      if (++changeCount <= PROMPT_COUNT) output.flush()
    } else if (item.item === 'origin') output.write(isJson ? nodeOriginJson(item.origin) : nodeOriginText(item.origin))
    else if (item.item === 'session') {
      if (!isJson && sessionCount++ === 0) output.write('\nSessions:\n')
      output.write(isJson ? sessionJson(item.session, item.clients) : sessionText(item.session, item.clients, isIncomplete))
    } else if (item.item === 'gap') output.write(isJson ? logGapJson(item.gap) : logGapText(item.gap))
    else if (item.item === 'unknown-acls') output.write(isJson ? unknownAclsJson(item.zxid) : unknownAclsText(item.zxid))
    else if (item.item === 'reach') {
      const isEmpty = changeCount === 0 && !isIncomplete && !mayHide
      // With `since` or `until`, an empty result does not prove that the node is unchanged in the rest of the logs.
      const isLimited = since !== null || until !== null
      if (!isJson && isEmpty && isLimited) output.write('The logs have no change within these limits.\n')
      output.write(isJson ? logCoverageJson(item) : logCoverageText(item, isEmpty && !isLimited))
    }
  }
  return 0
}

function countOf(text: string | undefined): number | null {
  if (text === undefined) return null
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new CommandError(`-n must be a number of changes, 1 or more, not ${text}`)
  return Number(text)
}

/** The maximum number of buffered lines. Beyond this number, the oldest line is written without its diff. */
const LINES_MAX = 100

interface Line {
  text: string
  /** The long value that still needs its diff; null once the line is complete. */
  set: { readonly path: string; readonly version: number; readonly data: Uint8Array } | null
}

/**
 * `history` truncates long values, so it appends a diff against the previous version. Changes arrive newest first, so a line with
 * a long value, and the lines after it, are buffered until that previous version arrives.
 */
export class ChangeFormatter {
  private readonly lines: Line[] = []
  private readonly write: (text: string) => void

  constructor(write: (text: string) => void) {
    this.write = write
  }

  /** `text` is the formatted line of the change, including its newline. */
  add({ path, deed }: Change, text: string): void {
    const newer = deed.type === 'acl-set' ? undefined : this.lines.find(({ set }) => set?.path === path)
    if (newer?.set) {
      // Compare only consecutive versions: those in between may be lost, or hidden from this user.
      if ('data' in deed && (deed.type === 'set' ? deed.version : 0) === newer.set.version - 1 && deed.data?.length)
        newer.text = `${newer.text.trimEnd()}; ${dataChangeText(deed.data, newer.set.data)}\n`
      newer.set = null
    }
    const isLong = deed.type === 'set' && deed.data !== null && isDisplayTruncated(deed.data)
    this.lines.push({ text, set: isLong ? { path, version: deed.version, data: Buffer.from(deed.data) } : null })
    while (this.lines[0]?.set === null || this.lines.length > LINES_MAX) this.write(this.lines.shift()?.text ?? '')
  }

  flush(): void {
    for (const { text } of this.lines.splice(0)) this.write(text)
  }
}
