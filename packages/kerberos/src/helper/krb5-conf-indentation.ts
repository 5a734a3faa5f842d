// MIT's library ignores everything before the first section header of `krb5.conf` that begins in the first column. Java also reads
// indented headers. A file that works with Java would thus lose its default realm, which changes the clients' ids.

import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { KerberosError } from '../kerberos-error.ts'

const SECTION_HEADER = /^([ \t]*)\[/m

/** Points `KRB5_CONFIG` to a corrected copy of each file whose first section header is indented. */
export function fixKrb5ConfIndentation(): void {
  const paths = (process.env['KRB5_CONFIG'] ?? '/etc/krb5.conf').split(':')
  const corrected = paths.map(correctedPath)
  if (corrected.some((path, index) => path !== paths[index])) process.env['KRB5_CONFIG'] = corrected.join(':')
}

function correctedPath(path: string): string {
  let text: string
  try {
    text = readFileSync(path, 'latin1')
  } catch {
    // Pass an unreadable path on unchanged. The Kerberos library decides whether it needs the file.
    return path
  }
  if (!SECTION_HEADER.exec(text)?.[1]) return path
  const copy = process.platform === 'linux' ? unlinkedFileWith(text.replace(SECTION_HEADER, '[')) : null
  if (copy !== null) return copy
  throw new KerberosError(
    `MIT's library ignores the first section of ${path}, because it is indented: remove the spaces before its [`,
  )
}

/** Returns the path of a file that disappears with this process, or null if no directory is writable. */
function unlinkedFileWith(text: string): string | null {
  try {
    const directory = mkdtempSync(join(process.env['KRB5RCACHEDIR'] ?? tmpdir(), 'krb5-'))
    try {
      const descriptor = openSync(join(directory, 'krb5.conf'), 'w')
      writeFileSync(descriptor, text, 'latin1')
      return `/proc/self/fd/${descriptor}`
    } finally {
      rmSync(directory, { recursive: true })
    }
  } catch {
    return null
  }
}
