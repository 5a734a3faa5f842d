// Reads PKCS #12 (RFC 7292), the format of `.p12` and `.pfx` files and Java's default for key stores.
//
// Node can load these files itself, but it then trusts the whole chain of the key's certificate. It also rejects trust stores,
// which have no key, and files from Java 8 and OpenSSL 1, which use RC2.

import {
  DerTag,
  type DerValue,
  expectDerTag,
  readDerSequence,
  readDerValue,
  readDerValues,
  readObjectIdentifier,
} from '../../runtime/certificates/der.ts'
import { type KeyStore, KeyStoreError } from './key-store.ts'
import { decryptPkcs12, isMacValid } from './pkcs12-encryption.ts'

const DATA = '1.2.840.113549.1.7.1'
const ENCRYPTED_DATA = '1.2.840.113549.1.7.6'
const KEY = '1.2.840.113549.1.12.10.1.1'
const ENCRYPTED_KEY = '1.2.840.113549.1.12.10.1.2'
const CERTIFICATE = '1.2.840.113549.1.12.10.1.3'
/** Java sets this attribute on trusted certificates, but not on those that only belong to a key. */
const TRUSTED_USAGE = '2.16.840.1.113894.746875.1.1'

/** Reads a store. A null password is treated as the empty password. */
export function readPkcs12Store(bytes: Uint8Array, givenPassword: string | null): KeyStore {
  const password = givenPassword ?? ''
  const [, content, macData] = readDerSequence(readDerValue(bytes, DerTag.SEQUENCE))
  const authenticated = readContent(content, DATA)
  if (macData !== undefined && !isMacValid(macData, authenticated, password))
    throw new KeyStoreError('the password is wrong, or the file is corrupt')
  const privateKeys: Uint8Array[] = []
  const certificates: Uint8Array[] = []
  const marked: Uint8Array[] = []
  for (const part of readDerSequence(readDerValue(authenticated, DerTag.SEQUENCE))) {
    for (const bag of readDerSequence(readDerValue(readPart(part, password), DerTag.SEQUENCE))) {
      const [identifier, wrapped, attributes] = readDerSequence(bag)
      const value = readDerValues(expectDerTag(wrapped, DerTag.EXPLICIT_0).contents)[0]
      const kind = readObjectIdentifier(identifier)
      if (kind === KEY) privateKeys.push(expectDerTag(value, DerTag.SEQUENCE).encoding)
      else if (kind === ENCRYPTED_KEY) privateKeys.push(readEncryptedKey(value, password))
      else if (kind === CERTIFICATE) {
        const certificate = readCertificate(value)
        certificates.push(certificate)
        if (isMarkedAsTrusted(attributes)) marked.push(certificate)
      }
    }
  }
  // OpenSSL does not set the attribute, so in a file without keys all certificates are trusted.
  const trusted = marked.length === 0 && privateKeys.length === 0 ? certificates : marked
  return { privateKeys, certificates, trusted, revocationLists: [] }
}

/** The content of a ContentInfo, which must have the given type. */
function readContent(info: DerValue | undefined, type: string): Uint8Array {
  const [identifier, wrapped] = readDerSequence(info)
  const found = readObjectIdentifier(identifier)
  if (found !== type) throw new KeyStoreError(`it is protected by a public key (${found}); use a password instead`)
  return readDerValue(expectDerTag(wrapped, DerTag.EXPLICIT_0).contents, DerTag.OCTET_STRING).contents
}

function readPart(part: DerValue, password: string): Uint8Array {
  const [identifier, wrapped] = readDerSequence(part)
  if (readObjectIdentifier(identifier) !== ENCRYPTED_DATA) return readContent(part, DATA)
  const [, info] = readDerSequence(readDerValue(expectDerTag(wrapped, DerTag.EXPLICIT_0).contents, DerTag.SEQUENCE))
  const [, algorithm, encrypted] = readDerSequence(info)
  return decryptPkcs12(algorithm, expectDerTag(encrypted, DerTag.IMPLICIT_0).contents, password)
}

function readEncryptedKey(value: DerValue | undefined, password: string): Uint8Array {
  const [algorithm, encrypted] = readDerSequence(value)
  return decryptPkcs12(algorithm, expectDerTag(encrypted, DerTag.OCTET_STRING).contents, password)
}

function readCertificate(value: DerValue | undefined): Uint8Array {
  const [, wrapped] = readDerSequence(value)
  return readDerValue(expectDerTag(wrapped, DerTag.EXPLICIT_0).contents, DerTag.OCTET_STRING).contents
}

function isMarkedAsTrusted(attributes: DerValue | undefined): boolean {
  if (attributes === undefined) return false
  return readDerValues(attributes.contents).some(
    (attribute) => readObjectIdentifier(readDerSequence(attribute)[0]) === TRUSTED_USAGE,
  )
}
