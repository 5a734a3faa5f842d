// Writes the file of `export`, and reads it for `import`.

import { createReadStream, createWriteStream } from 'node:fs'
import { access, constants, realpath, rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { shownText } from '@tskeeper/protocol/basics'
import { TextError, textLines } from '@tskeeper/storage/disk/text-file'
import { ShellError } from '../../command/shell-error.ts'
import { type NodeRecord, recordFromJson } from '../../subtree/node-record.ts'
import type { CommandContext } from '../command.ts'
import { openInput, toShellFileError } from '../input.ts'

/** Writes a temporary file and then renames it, so that a failed export leaves the previous file intact. */
export async function writeExport(file: string, text: AsyncIterable<string>): Promise<void> {
  try {
    const existing = await stat(file).catch(() => null)
    const location = existing === null ? file : await realpath(file)
    if (existing?.isFile() === true && existing.size > 0 && !(await isExport(location))) {
      const message = `${file} exists and is no export, so it is not replaced. Name another file, or delete it first`
      throw new ShellError(message, { code: 'BAD_EXPORT' })
    }
    if (existing === null || (existing.isFile() && (await isWritable(dirname(location)))))
      await writeAndRename(location, text, existing === null)
    // Write in place to pipes, devices, and files in read-only directories, which cannot be replaced.
    else await pipeline(text, createWriteStream(location))
  } catch (error) {
    throw error instanceof Error && 'syscall' in error ? toShellFileError(error) : error
  }
}

/** Enough for the first line of an export, whose data may be large and escaped. */
const FIRST_LINE_BYTES_MAX = 64 << 20

/** Judges a file by its first node. Other JSON lines with a `path`, such as an access log, have unknown fields. */
async function isExport(file: string): Promise<boolean> {
  try {
    for await (const { line } of textLines(createReadStream(file, { end: FIRST_LINE_BYTES_MAX }), file)) {
      if (line.trim() === '' || SHELL_OUTPUT_LINE.test(line)) continue
      let isKnown = true
      recordFromJson(line, () => {
        isKnown = false
      })
      return isKnown
    }
    return true
  } catch (error) {
    if (error instanceof ShellError || error instanceof TextError) return false
    throw error
  }
}

async function writeAndRename(file: string, text: AsyncIterable<string>, isNew: boolean): Promise<void> {
  const { createFile } = await import('@tskeeper/storage/disk/node-file-access')
  const { syncDirectoryEntry } = await import('../../command/sync-directory-entry.ts')
  const unfinished = `${file}.unfinished`
  try {
    // A new export file is readable only by its owner, because it contains ACL-protected data and password digests.
    const fd = createFile(unfinished, { like: file, isSecret: isNew })
    await pipeline(text, createWriteStream(unfinished, { fd, flush: true }))
    await rename(unfinished, file)
    syncDirectoryEntry(file)
  } catch (error) {
    await rm(unfinished, { force: true })
    throw error
  }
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
