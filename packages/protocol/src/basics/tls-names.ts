// Host names in TLS. Resolvers accept more names than TLS does, such as `zk.example.org.` and `shop_zk`.

const LABEL = /^[a-z\d]([a-z\d-]{0,61}[a-z\d])?$/i
const NAME_LENGTH_MAX = 253

/** Tells an IP address from a host name, without validating it. */
export function isIpAddress(host: string): boolean {
  return /^[\d.]+$/.test(host) || host.includes(':')
}

/**
 * The option of `tls.connect` that sends the server name (SNI). RFC 6066 allows only an ASCII host name without a final dot, and Java
 * ends the handshake at any other name. So such a name is not sent, and the caller must check the certificate against `host` itself.
 */
export function serverNameOption(host: string): { readonly servername?: string } {
  const name = withoutFinalDot(host)
  const isValid = !isIpAddress(name) && name.length <= NAME_LENGTH_MAX && name.split('.').every((label) => LABEL.test(label))
  return isValid ? { servername: name } : {}
}

/** The part of Node's `X509Certificate` that matches names. */
interface NamedCertificate {
  checkHost(name: string): string | undefined
  checkIP(address: string): string | undefined
}

/** Whether the certificate lists the address or host name. OpenSSL compares a final dot, which certificates rarely have. */
export function isCertificateFor(certificate: NamedCertificate | undefined, host: string): boolean {
  try {
    if (isIpAddress(host)) return certificate?.checkIP(host) !== undefined
  } catch {
    // `checkIP` throws for any form but the standard one, such as `127.1`. Only a name in the certificate can match that.
  }
  return (certificate?.checkHost(host) ?? certificate?.checkHost(withoutFinalDot(host))) !== undefined
}

function withoutFinalDot(host: string): string {
  return host.endsWith('.') ? host.slice(0, -1) : host
}
