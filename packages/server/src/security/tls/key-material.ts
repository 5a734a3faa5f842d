// Loads the key store and trust store that the TLS settings name, and builds the runtime's TLS options.

import { type Disk } from '@tskeeper/storage/disk/disk'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { NON_ASCII, readText, TextError } from '@tskeeper/storage/disk/text-file'
import { type StoreSettings, type TlsSettings } from '../../config/tls-settings.ts'
import { type TlsIdentity, type TlsOptions, type TlsVersion } from '../../runtime/tls.ts'
import { excludesTls13, opensslCiphers } from './cipher-suites.ts'
import { JKS_MAGIC, readJksStore } from './jks-store.ts'
import { type KeyStore, KeyStoreError } from './key-store.ts'
import { readPemStore } from './pem-store.ts'
import { readPkcs12Store } from './pkcs12-store.ts'

const EXIT_BAD_CONFIG = 2
/** The first byte of a DER SEQUENCE, and therefore of a PKCS #12 file. */
const DER_SEQUENCE = 0x30
const HANDSHAKE_TIMEOUT_MS = 10_000

/** Reads the files. Throws a `StartupError` that names the setting, the file, the problem and the remedy. */
export function loadTlsOptions(settings: TlsSettings, disk: Disk): TlsOptions {
  const { keyStore, trustStore } = settings
  const trust = trustStore.path === null ? null : readStore(trustStore, trustStore.path, disk)
  if (trust !== null && trust.trusted.length === 0)
    throw refusal(trustStore, 'it has no trusted certificate', 'add the certificate of your certificate authority')
  const revocationLists = settings.isRevocationChecked ? (trust?.revocationLists ?? []) : []
  if (settings.isRevocationChecked && revocationLists.length === 0) {
    const remedy = 'use a PEM file that also contains the lists (X509 CRL), because the server does not download them'
    throw refusal(trustStore, 'crl=true is set, but the trust store has no revocation list', remedy)
  }
  const identity =
    keyStore.path === null
      ? null
      : identityIn(readStore(keyStore, keyStore.path, disk), (reason, remedy) => refusal(keyStore, reason, remedy))
  const ciphers = opensslCiphers(settings.cipherSuites)
  const versionMax = newestVersion(settings, ciphers)
  if (versionMax !== settings.versionMax && identity !== null) checkSuitesFitKey(settings, identity)
  return {
    identity,
    authorities: trust?.trusted.map((certificate) => pem('CERTIFICATE', certificate)) ?? null,
    revocationLists,
    versionMin: settings.versionMin,
    versionMax,
    ciphers,
    clientCertificate: settings.clientCertificate,
    isServerNameChecked: settings.isServerNameChecked,
    isClientNameChecked: settings.isClientNameChecked,
    areNamesLookedUp: settings.areNamesLookedUp,
    settingPrefix: keyStore.key.replace(/(?:client\.)?keyStore$/, ''),
    handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
    detectionTimeoutMs: settings.detectionTimeoutMs,
  }
}

/**
 * Returns the highest TLS version to offer. A cipher list without a TLS 1.3 suite disables TLS 1.3, unless that is the only version.
 * Apache's 3.9 serves such a list with `ssl.protocol=TLSv1.3`, so it must work here too. `CertificateExpiryMonitor` then warns.
 */
function newestVersion({ versionMin, versionMax }: TlsSettings, ciphers: readonly string[]): TlsVersion {
  return versionMax === 'TLSv1.3' && versionMin !== 'TLSv1.3' && excludesTls13(ciphers) ? 'TLSv1.2' : versionMax
}

/** Throws unless a suite of TLS 1.2 fits the key, because every handshake would fail. */
function checkSuitesFitKey({ keyStore, cipherSuites }: TlsSettings, { privateKey }: TlsIdentity): void {
  // A suite restricts only the key of the side that accepts the connection.
  if (keyStore.key.endsWith('client.keyStore')) return
  const keyType = process.getBuiltinModule('node:crypto').createPrivateKey(privateKey).asymmetricKeyType ?? ''
  const needsEcdsa = !keyType.startsWith('rsa')
  if (opensslCiphers(cipherSuites).some((cipher) => /ECDSA/i.test(cipher) === needsEcdsa)) return
  const setting = `${keyStore.key.replace(/keyStore$/, 'ciphersuites')}=${cipherSuites.join()}`
  const reason = `no suite in ${setting} fits its ${keyType.toUpperCase()} key, so nobody could connect`
  throw refusal(keyStore, reason, 'add a suite of TLS 1.3, such as TLS_AES_256_GCM_SHA384')
}

/** Converts a JKS or PKCS #12 store to PEM: its key with the chain, or its trusted certificates. Throws an error with the reason. */
export function storeAsPem(
  bytes: Uint8Array,
  use: 'keyStore' | 'trustStore',
  type: string | null,
  password: string | null,
): string {
  try {
    const store = parseStore(bytes, '', type, password)
    if (use === 'keyStore') {
      const { privateKey, certificates } = identityIn(store, (reason) => new KeyStoreError(reason))
      return privateKey + certificates
    }
    if (store.trusted.length === 0) throw new KeyStoreError('it has no trusted certificate')
    return store.trusted.map((certificate) => pem('CERTIFICATE', certificate)).join('')
  } catch (cause) {
    throw cause instanceof KeyStoreError ? cause : new KeyStoreError('the file is corrupt', { cause })
  }
}

function refusal({ key, path }: StoreSettings, reason: string, remedy: string, cause?: unknown): StartupError {
  const options = cause === undefined ? {} : { cause }
  return new StartupError(
    `${key}.location${path === null ? ' is not set' : `=${path}`}: ${reason}; ${remedy}`,
    EXIT_BAD_CONFIG,
    options,
  )
}

function readStore(settings: StoreSettings, path: string, disk: Disk): KeyStore {
  const password = readPassword(settings, disk)
  let bytes: Uint8Array
  try {
    bytes = disk.readFile(path)
  } catch (cause) {
    throw refusal(settings, 'the file cannot be read', 'check that it exists and that the server may read it', cause)
  }
  try {
    return parseStore(bytes, path, settings.type, password)
  } catch (cause) {
    const reason = cause instanceof KeyStoreError || cause instanceof TextError ? cause.message : 'the file is corrupt'
    throw refusal(settings, reason, `check the file, ${settings.key}.password and ${settings.key}.passwordPath`, cause)
  }
}

function readPassword(settings: StoreSettings, disk: Disk): string | null {
  const { key, password, passwordPath } = settings
  if (passwordPath === null) return password
  try {
    // Remove the trailing newline that editors add.
    return readText(disk.readFile(passwordPath), passwordPath).replace(/\n+$/, '')
  } catch (cause) {
    const reason = cause instanceof TextError ? cause.message : 'the file cannot be read'
    const message = `${key}.passwordPath=${passwordPath}: ${reason}; it must contain only the password`
    throw new StartupError(message, EXIT_BAD_CONFIG, { cause })
  }
}

/**
 * Detects the format from the contents. Java also accepts JKS and PKCS #12 interchangeably, and many `.jks` files are really PKCS
 * #12.
 */
function parseStore(bytes: Uint8Array, path: string, type: string | null, password: string | null): KeyStore {
  const magic = bytes.length < 4 ? 0 : new DataView(bytes.buffer, bytes.byteOffset, 4).getUint32(0)
  const isPem = magic !== JKS_MAGIC && bytes[0] !== DER_SEQUENCE
  if (type === 'BCFKS')
    throw new KeyStoreError('stores of the type BCFKS cannot be read; convert it to PKCS12 with keytool -importkeystore')
  if (type !== null && isPem !== (type === 'PEM')) throw new KeyStoreError(`it is not of the type ${type}`)
  if (isPem) return readPemStore(readText(bytes, path, NON_ASCII), password)
  return magic === JKS_MAGIC ? readJksStore(bytes, password) : readPkcs12Store(bytes, password)
}

/** The first private key and its certificate chain, from the leaf to the root. */
function identityIn(store: KeyStore, failure: (reason: string, remedy: string) => Error): TlsIdentity {
  const { createPrivateKey, X509Certificate } = process.getBuiltinModule('node:crypto')
  const [encodedKey] = store.privateKeys
  if (encodedKey === undefined) throw failure('it has no private key', 'put the key and its certificate into it')
  const key = createPrivateKey({ key: Buffer.from(encodedKey), format: 'der', type: 'pkcs8' })
  const certificates = store.certificates.map((encoded) => new X509Certificate(encoded))
  const leaf = certificates.find((certificate) => certificate.checkPrivateKey(key))
  if (leaf === undefined) throw failure('it has no certificate for its private key', 'add the certificate to the same file')
  const chain = [leaf]
  for (const last of chain) {
    const issuer = certificates.find((certificate) => !chain.includes(certificate) && last.checkIssued(certificate))
    if (issuer !== undefined) chain.push(issuer)
  }
  return { privateKey: pem('PRIVATE KEY', encodedKey), certificates: chain.map(({ raw }) => pem('CERTIFICATE', raw)).join('') }
}

function pem(label: string, bytes: Uint8Array): string {
  const lines =
    Buffer.from(bytes)
      .toString('base64')
      .match(/.{1,64}/g) ?? []
  return `-----BEGIN ${label}-----\n${lines.join('\n')}\n-----END ${label}-----\n`
}
