// Formats the subject of a certificate (RFC 2253) exactly as Java does, because ACLs compare it character by character.

import {
  DerError,
  DerTag,
  type DerValue,
  expectDerTag,
  readDerSequence,
  readDerValue,
  readDerValues,
  readObjectIdentifier,
} from './der.ts'

/** Attributes that have a keyword. Others are printed as their OID, with the value in hexadecimal. */
const KEYWORDS: ReadonlyMap<string, string> = new Map([
  ['2.5.4.3', 'CN'],
  ['2.5.4.6', 'C'],
  ['2.5.4.7', 'L'],
  ['2.5.4.8', 'ST'],
  ['2.5.4.9', 'STREET'],
  ['2.5.4.10', 'O'],
  ['2.5.4.11', 'OU'],
  ['0.9.2342.19200300.100.1.25', 'DC'],
  ['0.9.2342.19200300.100.1.1', 'UID'],
])

/** The character encoding of each ASN.1 string type, by tag. */
const ENCODINGS: ReadonlyMap<number, string> = new Map([
  [0x0c, 'utf-8'],
  [0x13, 'latin1'],
  [0x14, 'latin1'],
  [0x16, 'latin1'],
  [0x1b, 'latin1'],
  [0x1e, 'utf-16be'],
])

/** The subject follows serial number, algorithm, issuer and validity. An optional version field may precede these. */
const SUBJECT_INDEX = 4

/** Returns the subject of a DER-encoded certificate, such as `CN=alice,OU=Ops,O=Example\, Inc.,C=DE`. */
export function formatCertificateSubject(certificate: Uint8Array): string {
  const fields = readDerSequence(readDerSequence(readDerValue(certificate, DerTag.SEQUENCE))[0])
  const subject = fields[fields[0]?.tag === DerTag.EXPLICIT_0 ? SUBJECT_INDEX + 1 : SUBJECT_INDEX]
  const parts = readDerSequence(subject).map((part) =>
    readDerValues(expectDerTag(part, DerTag.SET).contents).map(attributeText).join('+'),
  )
  return parts.reverse().join(',')
}

function attributeText(attribute: DerValue): string {
  const [type, value] = readDerSequence(attribute)
  if (value === undefined) throw new DerError('an attribute of a name has no value')
  const identifier = readObjectIdentifier(type)
  const keyword = KEYWORDS.get(identifier)
  const encoding = ENCODINGS.get(value.tag)
  if (keyword === undefined || encoding === undefined)
    return `${keyword ?? identifier}=#${Buffer.from(value.encoding).toString('hex')}`
  return `${keyword}=${escaped(new TextDecoder(encoding, { ignoreBOM: true }).decode(value.contents))}`
}

function escaped(text: string): string {
  return text
    .replace(/[,=+<>#;"\\]/g, '\\$&')
    .replaceAll('\0', '\\00')
    .replace(/^[ \r]+|[ \r]+$/g, (blanks) => blanks.replace(/[^]/g, '\\$&'))
}
