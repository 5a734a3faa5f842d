// The input of `restore` and `verify`: pipes, packed files, and files that are too long or too short.

import { createReadStream, createWriteStream, statSync } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { messageOf } from '@tskeeper/protocol/basics'
import { gunzipFileStart } from '@tskeeper/storage/snapshot/snapshot-decoder'
import { readBytesAfterSnapshot } from '@tskeeper/storage/snapshot/snapshot-stream-loader'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'

const HEAD_BYTES = 4096
/** The magic bytes of archives, compressed files and encrypted files, in hex. */
const WRAPPERS: Readonly<Record<string, RegExp>> = {
  'a tar archive. Unpack it with tar -xf, and name the directory': /^(?!5a4b534e|82534e41).{514}7573746172/,
  'a zip archive. Unpack it, and name the directory': /^504b0304/,
  'compressed with xz, zstd or bzip2. Decompress it first': /^(fd377a585a|28b52ffd|425a68)/,
  // age, ASCII armor, openssl enc, and OpenPGP with a passphrase or a key.
  'encrypted. Decrypt it into a pipe, and name - as the backup': /^(6167652d|2d2d2d2d2d|53616c746564|8c..0[45]|(84|85..)..03)/,
  'a transaction log. Name its data directory': /^5a4b4c47/,
}

/** True for `-`, and for a path that can be read only once, as that of the shell's `<(...)`. */
export function isPipe(path: string): boolean {
  const stat = statSync(path, { throwIfNoEntry: false })
  return path === '-' || (stat !== undefined && (stat.isFIFO() || stat.isSocket()))
}

/** Copies a pipe to a file, because the backup must be read several times. Returns the file's path. */
export async function spoolToFile(pipe: string, directory: string): Promise<string> {
  const isStdin = pipe === '-' || pipe === '/dev/stdin'
  if (isStdin && process.stdin.isTTY)
    throw new CommandError('With -, the backup must come from a file or a program, but stdin is a terminal')
  const path = join(directory, 'stdin')
  await pipeline(isStdin ? process.stdin : createReadStream(pipe), createWriteStream(path, { mode: 0o600 })).catch(
    (error: unknown) => {
      throw new CommandError(`Cannot copy ${isStdin ? 'stdin' : pipe} to ${path}: ${messageOf(error)}. Nothing was changed`)
    },
  )
  return path
}

/** Throws a `CommandError` that names the format of an archive, an encrypted file or the like, instead of reporting corruption. */
export async function rejectNonSnapshotFormat(path: string, name: string): Promise<void> {
  if (!statSync(path, { throwIfNoEntry: false })?.isFile()) return
  const head = gunzipFileStart(await readHead(path))
  for (const [text, pattern] of Object.entries(WRAPPERS))
    if (pattern.test(head.toString('hex', 0, HEAD_BYTES))) throw new CommandError(`${name} is ${text}`)
}

export function truncatedLogText(path: string): string {
  return `${path} ends inside an entry, without padding. Either the copy was interrupted and lacks acknowledged writes, or a crash tore the last write. Compare its size with the original's`
}

export const APPENDED_TEXT: string =
  'another backup is appended to this one, and a restore takes only the first. Write each backup to a file of its own, with > instead of >>'

/**
 * Whether `backup - >> file` has appended a second backup to a valid snapshot file. Servers restore only the older one. Warns of other
 * trailing bytes.
 */
export async function hasAppendedBackup(path: string, environment: Pick<Environment, 'error'>): Promise<boolean> {
  if (!statSync(path).isFile()) return false
  const file = createReadStream(path)
  const rest = Buffer.from(await readBytesAfterSnapshot(file).finally(() => file.destroy()))
  if (rest.includes('ZKSN') || startsLikeSnapshot(rest)) return true
  if (rest.length > 0) environment.error('Warning: there are more bytes after the end of the backup, which a restore ignores\n')
  return false
}

/** Whether a file starts like a snapshot, which may be compressed, and may be corrupt further on. */
export async function isSnapshotFile(path: string): Promise<boolean> {
  return startsLikeSnapshot(await readHead(path))
}

function startsLikeSnapshot(bytes: Buffer): boolean {
  return /^(5a4b534e|82534e41)/.test(gunzipFileStart(bytes).toString('hex', 0, 4))
}

async function readHead(path: string): Promise<Buffer> {
  return Buffer.concat(await createReadStream(path, { end: HEAD_BYTES }).toArray())
}
