// Lists of revoked certificates (RFC 5280, section 5):
//
//   SEQUENCE { to be signed: SEQUENCE { [version,] algorithm, issuer, this update, [next update,] [revoked certificates,] ... }, ... }
//
// Their signatures are not checked. They come from the operator's trust store, and write access to that file controls trust anyway.

import type { CertificateFields } from './certificate-fields.ts'
import { DerTag, type DerValue, readDerSequence, readDerValue } from './der.ts'

const UTC_TIME = 0x17
const GENERALIZED_TIME = 0x18

interface RevocationList {
  readonly issuerName: string
  readonly serialNumbers: ReadonlySet<string>
  /** Infinity if the list has no `nextUpdate` field. */
  readonly nextUpdateMs: number
}

export class RevocationLists {
  private readonly lists: readonly RevocationList[]

  /** Each list is in PEM. */
  constructor(lists: readonly string[]) {
    this.lists = lists.map(readList)
  }

  /**
   * The reason to reject a certificate, or null. If any revocation lists are configured, the certificate's issuer must have an
   * unexpired list.
   */
  rejectionReason(
    { issuerName, serialNumber }: Pick<CertificateFields, 'issuerName' | 'serialNumber'>,
    nowMs: number,
  ): string | null {
    if (this.lists.length === 0) return null
    const lists = this.lists.filter((list) => list.issuerName === issuerName)
    if (lists.some(({ serialNumbers }) => serialNumbers.has(serialNumber))) return 'the certificate was revoked'
    if (lists.some(({ nextUpdateMs }) => nextUpdateMs > nowMs)) return null
    return lists.length === 0
      ? 'its authority has no list of revoked certificates'
      : 'the list of revoked certificates has expired'
  }
}

function readList(pem: string): RevocationList {
  const bytes = Buffer.from(pem.replace(/-----[^-]+-----/g, ''), 'base64')
  const [toBeSigned] = readDerSequence(readDerValue(bytes, DerTag.SEQUENCE))
  const fields = readDerSequence(toBeSigned)
  if (fields[0]?.tag === DerTag.INTEGER) fields.shift()
  const [, issuer, , ...rest] = fields
  const next = rest[0]?.tag === UTC_TIME || rest[0]?.tag === GENERALIZED_TIME ? rest.shift() : undefined
  const revoked = rest[0]?.tag === DerTag.SEQUENCE ? readDerSequence(rest[0]) : []
  return {
    issuerName: Buffer.from(issuer?.encoding ?? []).toString('hex'),
    serialNumbers: new Set(revoked.map((entry) => Buffer.from(readDerSequence(entry)[0]?.contents ?? []).toString('hex'))),
    nextUpdateMs: next === undefined ? Infinity : readTime(next),
  }
}

/** Parses a time such as `261222120000Z`. A GeneralizedTime has four digits for the year. */
function readTime({ tag, contents }: DerValue): number {
  const text = Buffer.from(contents).toString('latin1')
  // Two digits stand for the years 1950 to 2049.
  const full = tag === GENERALIZED_TIME ? text : `${Number(text.slice(0, 2)) < 50 ? '20' : '19'}${text}`
  return Date.parse(full.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/, '$1-$2-$3T$4:$5:$6Z'))
}
