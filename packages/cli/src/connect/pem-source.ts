// The value of --ca, --cert, --key or their variables: a file's name or, in a variable, the PEM text itself.

import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'

/** A PEM file's name or PEM text. `source` names the option or environment variable that supplied it. */
export type PemSource = { readonly value: string; readonly source: string }
export type PemSources = Readonly<Record<'ca' | 'cert' | 'key', PemSource | null>>

const BEGIN = '-----BEGIN '
const BLOCK = /-----BEGIN ([A-Z\d ]+)-----(.*?)-----END \1-----/gs
/** The headers of an encrypted key in OpenSSL's older format. */
const HEADER = /(?:Proc-Type|DEK-Info): *\S+/g
const FILE_NAME = /^[^\n]{1,255}\.(pem|crt|cer|cert|key|der|p12|pfx|jks|txt)$/i

/**
 * The complete PEM blocks in the value, or null if it is no PEM text. Build systems indent such a value, escape its line breaks,
 * replace them with spaces, or encode it in base64. OpenSSL accepts none of that.
 */
export function pemTextOf(value: string): string | null {
  const text = value.includes(BEGIN) ? value : Buffer.from(value, 'base64').toString('latin1')
  if (!text.includes(BEGIN)) return null
  const blocks = Array.from(text.replace(/\\+[nrt]/g, '\n').matchAll(BLOCK), ([, label, body = '']) => {
    const headers = body.match(HEADER)?.concat('') ?? []
    const lines =
      body
        .replace(HEADER, '')
        .replace(/[\s\\]/g, '')
        .match(/.{1,64}/g) ?? []
    return [`${BEGIN}${label}-----`, ...headers, ...lines, `-----END ${label}-----\n`].join('\n')
  })
  return blocks.join('')
}

/** Whether the value looks like a file name, and so is safe to print. Other values may be an encoded key or its password. */
export function isDisplayableFileName({ value, source }: PemSource, workingDirectory: string): boolean {
  if (FILE_NAME.test(value) || existsSync(resolve(workingDirectory, value))) return true
  // Accept a plausible path even if its directory is missing, as happens when a secret volume is not mounted.
  if (/^\.{0,2}(\/[\w.-]{1,30}){2,8}$/.test(value) && value.length <= 100) return true
  if (!/key$/i.test(source) && /^[\w./-]{1,60}$/.test(value)) return true
  return dirname(value).length > 3 && existsSync(resolve(workingDirectory, dirname(value)))
}
