// Gives a list of cipher suites the meaning that it has in Java.

const STANDARD_NAME = /^(?:TLS|SSL)_(\w+)_WITH_(\w+)$/
/** Java lists this signal among its suites. OpenSSL sends it by itself. */
const RENEGOTIATION_SIGNAL = 'TLS_EMPTY_RENEGOTIATION_INFO_SCSV'

/**
 * Translates the standard names of cipher suites, which Java uses, to OpenSSL's. Other names are returned unchanged.
 *
 *   TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256    ECDHE-RSA-AES128-GCM-SHA256
 *   TLS_RSA_WITH_AES_256_CBC_SHA             AES256-SHA
 *   TLS_AES_128_GCM_SHA256                   unchanged, like all suites of TLS 1.3
 */
export function opensslCiphers(names: readonly string[]): string[] {
  const suites = names.filter((name) => name !== RENEGOTIATION_SIGNAL)
  // Keep the renegotiation signal if it is the only entry, because an empty list would enable all suites.
  return (suites.length === 0 ? names : suites).map(opensslName)
}

function opensslName(name: string): string {
  const [, exchange, cipher] = STANDARD_NAME.exec(name) ?? []
  if (exchange === undefined || cipher === undefined) return name
  const short = cipher
    .replace(/AES_(\d+)/, 'AES$1')
    .replace(/^(AES\d+)_CBC/, '$1')
    .replace('CHACHA20_POLY1305_SHA256', 'CHACHA20_POLY1305')
  return [...(exchange === 'RSA' ? [] : [exchange]), short].join('_').replaceAll('_', '-')
}

/** Whether a list of OpenSSL's names has no suite of TLS 1.3. Java then does not use that version. OpenSSL would, with all its suites. */
export function excludesTls13(ciphers: readonly string[]): boolean {
  return ciphers.length > 0 && !ciphers.some((cipher) => cipher.startsWith('TLS_'))
}
