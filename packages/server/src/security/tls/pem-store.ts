// Reads PEM files. One file can hold a private key, its certificate chain and revocation lists, in any order.

import { type KeyStore, KeyStoreError } from './key-store.ts'

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----[\s\S]+?-----END \1-----/g

export function readPemStore(text: string, password: string | null): KeyStore {
  const privateKeys: Uint8Array[] = []
  const certificates: Uint8Array[] = []
  const revocationLists: string[] = []
  for (const [block, label = ''] of text.matchAll(BLOCK)) {
    if (label.endsWith('PRIVATE KEY')) privateKeys.push(readKey(block, password))
    else if (label === 'X509 CRL') revocationLists.push(block)
    else if (label.endsWith('CERTIFICATE')) certificates.push(readCertificate(block))
  }
  return { privateKeys, certificates, trusted: certificates, revocationLists }
}

function readKey(pem: string, password: string | null): Uint8Array {
  const isEncrypted = pem.includes('ENCRYPTED')
  if (isEncrypted && password === null) throw new KeyStoreError('its key is encrypted and there is no password for it')
  try {
    const { createPrivateKey } = process.getBuiltinModule('node:crypto')
    const key = createPrivateKey({ key: pem, ...(isEncrypted && password !== null ? { passphrase: password } : {}) })
    return key.export({ type: 'pkcs8', format: 'der' })
  } catch (cause) {
    throw new KeyStoreError(isEncrypted ? 'the password is wrong, or the key is corrupt' : 'its key is corrupt', { cause })
  }
}

function readCertificate(pem: string): Uint8Array {
  try {
    return new (process.getBuiltinModule('node:crypto').X509Certificate)(pem).raw
  } catch (cause) {
    throw new KeyStoreError('one of its certificates is corrupt', { cause })
  }
}
