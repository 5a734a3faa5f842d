// The key derivation and decryption of PKCS #12 files (RFC 7292 appendix B, and PBES2 from RFC 8018).

import {
  DerTag,
  type DerValue,
  expectDerTag,
  readDerInteger,
  readDerSequence,
  readObjectIdentifier,
} from '../../runtime/certificates/der.ts'
import { KeyStoreError, utf16BigEndian } from './key-store.ts'
import { decryptRc2 } from './rc2.ts'

interface Digest {
  readonly name: string
  readonly bytes: number
  readonly blockBytes: number
}

const SHA1: Digest = { name: 'sha1', bytes: 20, blockBytes: 64 }

const DIGESTS: ReadonlyMap<string, Digest> = new Map([
  ['1.3.14.3.2.26', SHA1],
  ['2.16.840.1.101.3.4.2.1', { name: 'sha256', bytes: 32, blockBytes: 64 }],
  ['2.16.840.1.101.3.4.2.2', { name: 'sha384', bytes: 48, blockBytes: 128 }],
  ['2.16.840.1.101.3.4.2.3', { name: 'sha512', bytes: 64, blockBytes: 128 }],
])

const PBES2 = '1.2.840.113549.1.5.13'
const PBKDF2 = '1.2.840.113549.1.5.12'
const TRIPLE_DES_WITH_SHA1 = '1.2.840.113549.1.12.1.3'
const RC2_40_WITH_SHA1 = '1.2.840.113549.1.12.1.6'
const HMAC_SHA1 = '1.2.840.113549.2.7'

/** The HMAC algorithms of PBKDF2, by object identifier. */
const HMACS: ReadonlyMap<string, string> = new Map([
  [HMAC_SHA1, 'sha1'],
  ['1.2.840.113549.2.9', 'sha256'],
  ['1.2.840.113549.2.10', 'sha384'],
  ['1.2.840.113549.2.11', 'sha512'],
])

const CIPHERS: ReadonlyMap<string, { readonly name: string; readonly keyBytes: number }> = new Map([
  ['1.2.840.113549.3.7', { name: 'des-ede3-cbc', keyBytes: 24 }],
  ['2.16.840.1.101.3.4.1.2', { name: 'aes-128-cbc', keyBytes: 16 }],
  ['2.16.840.1.101.3.4.1.22', { name: 'aes-192-cbc', keyBytes: 24 }],
  ['2.16.840.1.101.3.4.1.42', { name: 'aes-256-cbc', keyBytes: 32 }],
])

/** The purpose of a derived key: the ID byte of RFC 7292. */
const Purpose = { KEY: 1, INITIAL_BLOCK: 2, INTEGRITY: 3 } as const
type Purpose = (typeof Purpose)[keyof typeof Purpose]

/** Without a limit, a crafted file could take hours to open. */
const ITERATIONS_MAX = 10_000_000

/** Verifies the MAC in `macData` against `contents` and the password. */
export function isMacValid(macData: DerValue, contents: Uint8Array, password: string): boolean {
  const [digestInfo, salt, iterations] = readDerSequence(macData)
  const [algorithm, expected] = readDerSequence(digestInfo)
  const identifier = readObjectIdentifier(readDerSequence(algorithm)[0])
  const digest = DIGESTS.get(identifier)
  if (digest === undefined) throw unknownAlgorithm(identifier)
  const count = iterations === undefined ? 1 : readIterations(iterations)
  const saltBytes = expectDerTag(salt, DerTag.OCTET_STRING).contents
  const key = deriveKey(digest, Purpose.INTEGRITY, password, saltBytes, count, digest.bytes)
  const { createHmac, timingSafeEqual } = process.getBuiltinModule('node:crypto')
  const actual = createHmac(digest.name, key).update(contents).digest()
  const { contents: wanted } = expectDerTag(expected, DerTag.OCTET_STRING)
  return wanted.length === actual.length && timingSafeEqual(wanted, actual)
}

/** Decrypts `bytes` with the password-based `algorithm`. */
export function decryptPkcs12(algorithm: DerValue | undefined, bytes: Uint8Array, password: string): Uint8Array {
  const [identifier, parameters] = readDerSequence(algorithm)
  const name = readObjectIdentifier(identifier)
  if (name === PBES2) return decryptPbes2(parameters, bytes, password)
  const [salt, iterations] = readDerSequence(parameters)
  const saltBytes = expectDerTag(salt, DerTag.OCTET_STRING).contents
  const derive = (purpose: Purpose, length: number): Uint8Array =>
    deriveKey(SHA1, purpose, password, saltBytes, readIterations(iterations), length)
  const initial = derive(Purpose.INITIAL_BLOCK, 8)
  if (name === TRIPLE_DES_WITH_SHA1) return decipher('des-ede3-cbc', derive(Purpose.KEY, 24), initial, bytes)
  if (name === RC2_40_WITH_SHA1) return withoutPadding(decryptRc2(bytes, derive(Purpose.KEY, 5), initial))
  throw unknownAlgorithm(name)
}

function decryptPbes2(parameters: DerValue | undefined, bytes: Uint8Array, password: string): Uint8Array {
  const [derivation, encryption] = readDerSequence(parameters)
  const [derivationName, derivationParameters] = readDerSequence(derivation)
  const [cipherName, initial] = readDerSequence(encryption)
  const derivationIdentifier = readObjectIdentifier(derivationName)
  if (derivationIdentifier !== PBKDF2) throw unknownAlgorithm(derivationIdentifier)
  const cipherIdentifier = readObjectIdentifier(cipherName)
  const cipher = CIPHERS.get(cipherIdentifier)
  if (cipher === undefined) throw unknownAlgorithm(cipherIdentifier)
  const [salt, iterations, ...more] = readDerSequence(derivationParameters)
  // Skip the optional key length, which the cipher implies.
  const hmac = more.find(({ tag }) => tag === DerTag.SEQUENCE)
  const hmacIdentifier = hmac === undefined ? HMAC_SHA1 : readObjectIdentifier(readDerSequence(hmac)[0])
  const digest = HMACS.get(hmacIdentifier)
  if (digest === undefined) throw unknownAlgorithm(hmacIdentifier)
  const { pbkdf2Sync } = process.getBuiltinModule('node:crypto')
  const saltBytes = expectDerTag(salt, DerTag.OCTET_STRING).contents
  const key = pbkdf2Sync(password, saltBytes, readIterations(iterations), cipher.keyBytes, digest)
  return decipher(cipher.name, key, expectDerTag(initial, DerTag.OCTET_STRING).contents, bytes)
}

function decipher(name: string, key: Uint8Array, initial: Uint8Array, bytes: Uint8Array): Uint8Array {
  const cipher = process.getBuiltinModule('node:crypto').createDecipheriv(name, key, initial)
  return Buffer.concat([cipher.update(bytes), cipher.final()])
}

function withoutPadding(bytes: Uint8Array): Uint8Array {
  return bytes.subarray(0, bytes.length - (bytes.at(-1) ?? 0))
}

function readIterations(value: DerValue | undefined): number {
  const iterations = readDerInteger(value)
  if (iterations >= 1 && iterations <= ITERATIONS_MAX) return iterations
  throw new KeyStoreError(`its iteration count is ${iterations}, which is not between 1 and ${ITERATIONS_MAX}`)
}

function deriveKey(
  digest: Digest,
  purpose: Purpose,
  password: string,
  salt: Uint8Array,
  iterations: number,
  length: number,
): Uint8Array {
  const { blockBytes } = digest
  const { createHash } = process.getBuiltinModule('node:crypto')
  const input = Buffer.concat([repeated(salt, blockBytes), repeated(utf16BigEndian(`${password}\0`), blockBytes)])
  const key = new Uint8Array(Math.ceil(length / digest.bytes) * digest.bytes)
  for (let at = 0; at < length; at += digest.bytes) {
    let sum: Uint8Array = createHash(digest.name).update(new Uint8Array(blockBytes).fill(purpose)).update(input).digest()
    for (let round = 1; round < iterations; round++) sum = createHash(digest.name).update(sum).digest()
    key.set(sum, at)
    const summand = repeated(sum, blockBytes).subarray(0, blockBytes)
    for (let start = 0; start < input.length; start += blockBytes) addOneAnd(input.subarray(start, start + blockBytes), summand)
  }
  return key.subarray(0, length)
}

/** Repeats the bytes to fill a whole number of blocks, truncating the last copy. */
function repeated(bytes: Uint8Array, blockBytes: number): Uint8Array {
  const length = Math.ceil(bytes.length / blockBytes) * blockBytes
  return Uint8Array.from({ length }, (_, index) => bytes[index % bytes.length] ?? 0)
}

/** Adds `summand + 1` to the big-endian `number` in place, ignoring overflow. */
function addOneAnd(number: Uint8Array, summand: Uint8Array): void {
  let carry = 1
  for (let index = number.length - 1; index >= 0; index--) {
    const sum = (number[index] ?? 0) + (summand[index] ?? 0) + carry
    number[index] = sum
    carry = sum >>> 8
  }
}

function unknownAlgorithm(identifier: string): KeyStoreError {
  return new KeyStoreError(`it is protected by the unknown algorithm ${identifier}; recreate it with openssl pkcs12 or keytool`)
}
