// Reads JKS, Java's original key store format.
//
//   int magic | int version | int count | entries | 20 bytes: SHA-1 of password, "Mighty Aphrodite" and all preceding bytes
//   entry: int kind | text alias | long date |
//     kind 1, a private key:         int length | the key, protected | int count | that many certificates
//     kind 2, a trusted certificate: a certificate
//   certificate: text type (from version 2 on) | int length | DER
//
// A protected key is a 20-byte salt, the encrypted key, and the SHA-1 of password and plain key. The key is XORed with a chain of
// SHA-1 hashes. Each hash covers the password and the previous hash, starting from the salt.

import { DerTag, readDerSequence, readDerValue } from '../../runtime/certificates/der.ts'
import { type KeyStore, KeyStoreError, utf16BigEndian } from './key-store.ts'

export const JKS_MAGIC = 0xfeedfeed
const DIGEST_BYTES = 20
const SALT_BYTES = 20
const PRIVATE_KEY = 1
const TRUSTED_CERTIFICATE = 2
const WHITENER = new TextEncoder().encode('Mighty Aphrodite')

const sha1 = (...parts: readonly Uint8Array[]): Uint8Array => {
  const hash = process.getBuiltinModule('node:crypto').createHash('sha1')
  for (const part of parts) hash.update(part)
  return hash.digest()
}

/** Without a password the integrity check is skipped, as in Java, and no private keys are returned. */
export function readJksStore(bytes: Uint8Array, password: string | null): KeyStore {
  const secret = utf16BigEndian(password ?? '')
  const end = bytes.length - DIGEST_BYTES
  if (password !== null && Buffer.compare(sha1(secret, WHITENER, bytes.subarray(0, end)), bytes.subarray(end)) !== 0) {
    throw new KeyStoreError('the password is wrong, or the file is corrupt')
  }
  const reader = new JksReader(bytes.subarray(0, end))
  reader.integer()
  const version = reader.integer()
  const privateKeys: Uint8Array[] = []
  const certificates: Uint8Array[] = []
  const trusted: Uint8Array[] = []
  for (let left = reader.integer(); left > 0; left--) {
    const kind = reader.integer()
    reader.skipText()
    reader.take(8)
    if (kind === TRUSTED_CERTIFICATE) {
      const certificate = reader.certificate(version)
      certificates.push(certificate)
      trusted.push(certificate)
    } else if (kind === PRIVATE_KEY) {
      const key = reader.take(reader.integer())
      if (password !== null) privateKeys.push(recoverKey(key, secret))
      const chain = Array.from({ length: reader.integer() }, () => reader.certificate(version))
      certificates.push(...chain)
      // Java trusts the certificate of a key entry in a trust store, but not the rest of its chain.
      trusted.push(...chain.slice(0, 1))
    } else throw new KeyStoreError(`an entry is of the unknown kind ${kind}`)
  }
  return { privateKeys, certificates, trusted, revocationLists: [] }
}

function recoverKey(encryptedInfo: Uint8Array, secret: Uint8Array): Uint8Array {
  const [, value] = readDerSequence(readDerValue(encryptedInfo, DerTag.SEQUENCE))
  const contents = value?.contents ?? new Uint8Array()
  const end = contents.length - DIGEST_BYTES
  const key = contents.slice(SALT_BYTES, end)
  let sum = contents.subarray(0, SALT_BYTES)
  for (let at = 0; at < key.length; at++) {
    if (at % DIGEST_BYTES === 0) sum = sha1(secret, sum)
    key[at] = (key[at] ?? 0) ^ (sum[at % DIGEST_BYTES] ?? 0)
  }
  if (Buffer.compare(sha1(secret, key), contents.subarray(end)) === 0) return key
  throw new KeyStoreError('a key has a different password than the store; make them equal (keytool -keypasswd)')
}

class JksReader {
  private readonly bytes: Uint8Array
  private readonly view: DataView
  private at = 0

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  take(length: number): Uint8Array {
    const end = this.at + length
    if (end > this.bytes.length) throw new KeyStoreError('the file ends in the middle of an entry')
    const taken = this.bytes.subarray(this.at, end)
    this.at = end
    return taken
  }

  integer(): number {
    const start = this.at
    this.take(4)
    return this.view.getUint32(start)
  }

  skipText(): void {
    const start = this.at
    this.take(2)
    this.take(this.view.getUint16(start))
  }

  certificate(version: number): Uint8Array {
    if (version > 1) this.skipText()
    return this.take(this.integer())
  }
}
