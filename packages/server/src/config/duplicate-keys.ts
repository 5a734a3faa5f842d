// Finds keys that appear several times with different values. The last one wins, as in Apache's server. This is dangerous if a
// template gives all servers the same id, because each of them then starts standalone.

import { ConfigError, type Membership, participants } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import type { Property } from './properties-file.ts'
import { shownLine } from './secret-redaction.ts'
import type { SettingsReport } from './settings.ts'

export interface DuplicateKey {
  /** The key, with leading zeros removed from a server id: `server.01` equals `server.1`. */
  readonly name: string
  /** The last line with this key, which takes effect. Secrets are redacted. */
  readonly counting: string
  readonly dropped: readonly string[]
}

/** The keys with conflicting values, in order of first appearance. */
export function findDuplicateKeys(lines: readonly Property[]): DuplicateKey[] {
  const byName = new Map<string, Property[]>()
  for (const line of lines) {
    const name = line.key.replace(/^server\.0+(?=\d)/, 'server.')
    byName.set(name, [...(byName.get(name) ?? []), line])
  }
  const repeated: DuplicateKey[] = []
  for (const [name, same] of byName) {
    const last = same.at(-1)
    const others = same.filter(({ value }) => value !== last?.value)
    if (last === undefined || others.length === 0) continue
    repeated.push({ name, counting: shownLine(last), dropped: [...new Set(others.map(shownLine))] })
  }
  return repeated
}

export function warnOfDuplicateKeys(repeated: readonly DuplicateKey[], fileName: string, logger: Logger): void {
  for (const { name, counting, dropped } of repeated)
    logger.warn(`${fileName} has several lines ${name}. The last one counts: ${counting}. Ignored: ${dropped.join(', ')}`)
}

export function droppedLines(repeated: readonly DuplicateKey[], fileName: string): SettingsReport['ignored'] {
  return repeated.flatMap(({ counting, dropped }) =>
    dropped.map((line) => ({ origin: `${line} in ${fileName}`, reason: `The later line ${counting} wins.` })),
  )
}

/** An error if a later `acl.inherit` line would leave the subtrees of an earlier one open. */
export function droppedInheritanceErrors(repeated: readonly DuplicateKey[]): ConfigError[] {
  const lines = repeated.find(({ name }) => name === 'acl.inherit')
  if (lines === undefined) return []
  const pathsOf = (line: string): string[] =>
    line
      .slice(line.indexOf('=') + 1)
      .match(/[^,\s][^,]*/g)
      ?.map((path) => path.trim()) ?? []
  const counting = pathsOf(lines.counting)
  if (counting.includes('/') || lines.dropped.flatMap(pathsOf).every((path) => counting.includes(path))) return []
  return [
    new ConfigError(
      `only the last of these lines would count: ${[...lines.dropped, lines.counting].join(' and ')}`,
      'keep one line, with / for all subtrees, or with a list, as in acl.inherit=/app,/kafka',
    ),
  ]
}

/** Throws `ConfigError` if duplicate server ids leave a single voter, which would accept writes that no other server sees. */
export function rejectAccidentalSingleVoter(repeated: readonly DuplicateKey[], membership: Membership | null): void {
  const servers = repeated.find(({ name }) => name.startsWith('server.'))
  if (servers === undefined || membership === null || participants(membership).length > 1) return
  throw new ConfigError(
    `several servers have the id ${servers.name.slice('server.'.length)}: ${[...servers.dropped, servers.counting].join(', ')}`,
    'only the last one would count, so this server would run standalone: give each server its own id (server.1, server.2, ...), and write that id into its myid file',
  )
}
