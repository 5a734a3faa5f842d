// Parses the certificate fields (RFC 5280) that Node's `X509Certificate` does not expose.

import { DerTag, readDerSequence, readDerValue, readDerValues, readObjectIdentifier } from './der.ts'

const BOOLEAN = 0x01
const BIT_STRING = 0x03
/** The explicit tag `[3]` that wraps the extensions. */
const EXPLICIT_3 = 0xa3
const BASIC_CONSTRAINTS = '2.5.29.19'
const KEY_USAGE = '2.5.29.15'

export interface CertificateFields {
  /** 1 to 3; only version 3 has extensions. */
  readonly version: number
  /** In hexadecimal, including the leading zeros of its encoding. */
  readonly serialNumber: string
  /** The issuer's DER-encoded name in hexadecimal, for comparisons. */
  readonly issuerName: string
  readonly signatureAlgorithm: string
  /** The `cA` flag of the basic constraints extension; false if the extension is missing. */
  readonly isAuthority: boolean
  /** The most intermediate CAs allowed below this certificate; Infinity if there is no limit. */
  readonly pathLengthMax: number
  /** The key usage bits in the standard's order, starting with `digitalSignature`; null if every use is allowed. */
  readonly keyUsage: readonly boolean[] | null
  readonly criticalExtensions: readonly string[]
  readonly extensions: readonly string[]
}

/** Parses a DER-encoded certificate. Throws a `DerError` if it is malformed. */
export function readCertificateFields(certificate: Uint8Array): CertificateFields {
  const fields = readDerSequence(readDerSequence(readDerValue(certificate, DerTag.SEQUENCE))[0])
  // Version 1 certificates omit the version field.
  const version = fields[0]?.tag === DerTag.EXPLICIT_0 ? fields.shift() : undefined
  const [serialNumber, algorithm, issuer] = fields
  const extensions = new Map<string, Uint8Array>()
  const criticalExtensions: string[] = []
  for (const extension of readSequenceIn(fields.find(({ tag }) => tag === EXPLICIT_3)?.contents)) {
    const [identifier, ...rest] = readDerSequence(extension)
    const name = readObjectIdentifier(identifier)
    extensions.set(name, rest.at(-1)?.contents ?? new Uint8Array())
    if (rest[0]?.tag === BOOLEAN && rest[0].contents[0] !== 0) criticalExtensions.push(name)
  }
  const [isAuthority, pathLength] = readSequenceIn(extensions.get(BASIC_CONSTRAINTS))
  return {
    version: version === undefined ? 1 : (version.contents.at(-1) ?? 0) + 1,
    serialNumber: hexadecimal(serialNumber?.contents),
    issuerName: hexadecimal(issuer?.encoding),
    signatureAlgorithm: readObjectIdentifier(readDerSequence(algorithm)[0]),
    isAuthority: isAuthority?.tag === BOOLEAN && isAuthority.contents[0] !== 0,
    pathLengthMax: pathLength === undefined ? Infinity : Number(`0x${hexadecimal(pathLength.contents)}`),
    keyUsage: readBits(extensions.get(KEY_USAGE)),
    criticalExtensions,
    extensions: [...extensions.keys()],
  }
}

/** The elements of the SEQUENCE in `bytes`; empty if `bytes` is undefined. */
function readSequenceIn(bytes: Uint8Array | undefined): ReturnType<typeof readDerValues> {
  return bytes === undefined ? [] : readDerSequence(readDerValue(bytes, DerTag.SEQUENCE))
}

function readBits(bytes: Uint8Array | undefined): boolean[] | null {
  if (bytes === undefined) return null
  // The first byte of a BIT STRING is the number of unused trailing bits.
  const [, ...bits] = readDerValue(bytes, BIT_STRING).contents
  return bits.flatMap((byte) => Array.from({ length: 8 }, (_, index) => (byte & (0x80 >> index)) !== 0))
}

function hexadecimal(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString('hex')
}
