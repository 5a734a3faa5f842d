// Writes the file of `export`, and reads it for `import`.

import { createReadStream, createWriteStream, type Stats, statSync } from 'node:fs'
import { access, chmod, constants, open, readdir, realpath, rm, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { isOpenAcl } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import { TextError, textLines } from '@tskeeper/storage/disk/text-file'
import { isUnreadable, replaceFile, TIME_STAMP, UnreadableFileError } from '../../command/replace-file.ts'
import { ShellError } from '../../command/shell-error.ts'
import { type NodeRecord, recordFromJson, recordLine } from '../../subtree/node-record.ts'
import type { CommandContext } from '../command.ts'
import { openInput, toShellFileError } from '../input.ts'

/** The number of characters written at a time. */
const CHUNK_LENGTH = 64 * 1024
/** Sets apart the kept files that a later export may delete. An unreadable one may be no export, and so stays. */
const LOSS_LABEL = 'before-loss'

/** The lines of an export for a pipe. A failure adds a line that `import` refuses, because the reader cannot see the exit code. */
export async function* streamedLines(records: AsyncIterable<NodeRecord>): AsyncGenerator<string> {
  let hasBegun = false
  try {
    for await (const record of records) {
      hasBegun = true
      yield recordLine(record)
    }
  } catch (error) {
    if (hasBegun) yield JSON.stringify({ error: { code: 'BAD_EXPORT', message: 'The export is incomplete', path: null } })
    throw error
  }
}

/** Writes an export, and returns its number of nodes. A failure leaves the previous file intact. */
export async function writeExport(
  file: string,
  records: AsyncIterable<NodeRecord>,
  warn: (line: string) => void,
): Promise<number> {
  try {
    const existing = await stat(file).catch(() => null)
    const location = existing?.isFile() ? await realpath(file) : file
    const hasContent = existing?.isFile() === true && existing.size > 0
    const isHidden = hasContent && isUnreadable(location)
    const comparison = new ExportComparison(hasContent && !isHidden ? await nodesOfExport(location) : new Map())
    const lines = streamedLines(comparison.observe(records))
    if (existing?.isFile() === false) {
      await using stream = await open(file, 'w')
      for await (const line of lines) await stream.appendFile(`${line}\n`)
    } else if (existing === null || (await isWritable(dirname(location))))
      await replace(location, isHidden ? null : existing, lines, comparison, warn)
    else if (isHidden) throw new UnreadableFileError(location)
    else await overwrite(location, existing, lines, comparison)
    return comparison.nodes
  } catch (error) {
    if (error instanceof UnreadableFileError) throw new ShellError(error.message, { code: 'NO_FILE' })
    throw error instanceof Error && 'syscall' in error ? toShellFileError(error) : error
  }
}

/**
 * Whether each persistent node of an earlier export has data, by path. Throws if the first line is no node: other JSON lines with a `path`,
 * such as an access log, have unknown fields.
 */
async function nodesOfExport(file: string): Promise<Map<string, boolean>> {
  const nodes = new Map<string, boolean>()
  let isExport = false
  const onUnknownField = (): void => {
    if (!isExport) throw new ShellError('unknown field')
  }
  try {
    for await (const { line } of textLines(createReadStream(file), file)) {
      if (line.trim() === '' || SHELL_OUTPUT_LINE.test(line)) continue
      const { path, kind, data } = recordFromJson(line, onUnknownField)
      if (kind === 'persistent') nodes.set(path, Boolean(data?.length))
      isExport = true
    }
  } catch (error) {
    if (!(error instanceof ShellError || error instanceof TextError)) throw error
    const message = `${file} exists and is no export, so it is not replaced. Name another file, or delete it first`
    if (!isExport) throw new ShellError(message, { code: 'BAD_EXPORT' })
  }
  return nodes
}

/** Compares a new export with the one that it replaces. */
class ExportComparison {
  nodes = 0
  /** Whether the export may have data or password hashes that an ACL protects. */
  hasSecrets = false
  private readonly earlier: ReadonlyMap<string, boolean>
  private surviving = 0

  constructor(earlier: ReadonlyMap<string, boolean>) {
    this.earlier = earlier
  }

  async *observe(records: AsyncIterable<NodeRecord>): AsyncGenerator<NodeRecord> {
    for await (const record of records) {
      // Even a lookup in an empty map hashes the path.
      const hadData = this.earlier.size === 0 ? undefined : this.earlier.get(record.path)
      this.nodes++
      if (hadData === false || (hadData && record.data?.length)) this.surviving++
      if (record.acl === null || !isOpenAcl(record.acl)) this.hasSecrets = true
      yield record
    }
  }

  /** Why the earlier export must stay, or null. An export does not name its origin, so only its nodes can reveal a loss. */
  get loss(): string | null {
    const lost = this.earlier.size - this.surviving
    return lost > 0 && lost >= this.surviving
      ? `${lost} of its ${this.earlier.size} nodes are missing or empty in the new one`
      : null
  }
}

/** The default mode lets everybody read, whereas a mode for the group alone was chosen on purpose. */
function isPublic({ mode }: Stats): boolean {
  return (mode & 0o007) !== 0
}

/** The new file takes the owner and the mode of `existing`. */
async function replace(
  file: string,
  existing: Stats | null,
  lines: AsyncIterable<string>,
  comparison: ExportComparison,
  warn: (line: string) => void,
): Promise<void> {
  const temporary = `${file}.unfinished`
  const access = existing === null ? { isSecret: true } : { like: file, isSecret: isPublic(existing) }
  const { kept } = await replaceFile(file, { temporary, access }, async (append) => {
    let text = ''
    for await (const line of lines) {
      text += `${line}\n`
      if (text.length < CHUNK_LENGTH) continue
      append(Buffer.from(text))
      text = ''
    }
    append(Buffer.from(text))
    if (existing !== null && isPublic(existing) && !comparison.hasSecrets) await chmod(temporary, existing.mode & 0o777)
    return { label: comparison.loss === null ? null : LOSS_LABEL }
  })
  if (kept === null) return
  if (comparison.loss === null) return warn(`The previous file is kept as ${kept}, because you may not read it`)
  warn(`The previous export is kept as ${kept}, because ${comparison.loss}`)
  await removeOldLosses(file, kept)
}

/** Writes a file in a read-only directory, where it can be neither replaced nor kept. */
async function overwrite(
  file: string,
  existing: Stats,
  lines: AsyncIterable<string>,
  comparison: ExportComparison,
): Promise<void> {
  const text: string[] = []
  for await (const line of lines) text.push(`${line}\n`)
  if (comparison.loss !== null)
    throw new ShellError(`${file} is not replaced, because ${comparison.loss}. Name another file, or empty it first`, {
      code: 'BAD_EXPORT',
    })
  if (comparison.hasSecrets && isPublic(existing)) await chmod(file, 0o600)
  await pipeline(text, createWriteStream(file, { flush: true }))
}

/** How many of the latest kept exports stay. */
const KEPT_MAX = 3

/**
 * A busy queue looks like a loss each time, so older kept exports are deleted, except for the largest: it is the likeliest to predate a
 * real loss.
 */
async function removeOldLosses(file: string, newest: string): Promise<void> {
  const prefix = `${basename(file)}.${LOSS_LABEL}-`
  const earlier = (await readdir(dirname(file)))
    .filter((name) => name.startsWith(prefix) && TIME_STAMP.test(name.slice(prefix.length)) && name !== basename(newest))
    .toSorted()
    .map((name) => join(dirname(file), name))
  const bySize = earlier.slice(0, 1 - KEPT_MAX).toSorted((one, other) => statSync(other).size - statSync(one).size)
  for (const path of bySize.slice(1)) await rm(path, { force: true })
}

async function isWritable(folder: string): Promise<boolean> {
  return access(folder, constants.W_OK).then(
    () => true,
    () => false,
  )
}

/** The shell's banner and event lines. They appear in captured sessions and in exports of the first release, and are skipped. */
const SHELL_OUTPUT_LINE = /^(Connecting to |WATCHER::$|WatchedEvent |Welcome to ZooKeeper!$|JLine support is )/

/** The maximum number of unknown fields that an import warns about. */
const IGNORED_FIELDS_MAX = 10

/** Reads and validates all nodes in the file, or in standard input for `-`. */
export async function readExport(file: string, context: CommandContext): Promise<readonly NodeRecord[]> {
  const name = file === '-' ? 'the input' : file
  const records: NodeRecord[] = []
  /** The line number of each path. */
  const lines = new Map<string, number>()
  /** The first line with each unknown field. */
  const ignored = new Map<string, number>()
  for await (const { line, number } of textLines(await openInput(file, context), name)) {
    if (line.trim() === '' || SHELL_OUTPUT_LINE.test(line)) continue
    const record = readRecord(line, `${name}, line ${number}`, (field) => {
      if (!ignored.has(field) && ignored.size < IGNORED_FIELDS_MAX) ignored.set(field, number)
    })
    const earlier = lines.get(record.path)
    if (earlier !== undefined)
      throw new ShellError(`${name}, line ${number}: ${record.path} already appears in line ${earlier}`, { code: 'BAD_EXPORT' })
    lines.set(record.path, number)
    records.push(record)
  }
  if (records.length === 0) throw new ShellError(`${name} has no lines: an export has one for each node`, { code: 'BAD_EXPORT' })
  for (const [field, number] of ignored)
    context.warn(`${name}, line ${number}: the unknown field ${shownText(JSON.stringify(field.slice(0, 40)))} is ignored`)
  return records
}

function readRecord(line: string, where: string, onIgnored: (field: string) => void): NodeRecord {
  try {
    return recordFromJson(line, onIgnored)
  } catch (error) {
    if (!(error instanceof ShellError)) throw error
    throw new ShellError(`${where}: ${error.message}`, { code: error.code, cause: error })
  }
}
