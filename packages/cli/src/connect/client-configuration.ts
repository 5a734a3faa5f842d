// Reads the Java client's settings: system properties (`-Dname=value`) in variables such as CLIENT_JVMFLAGS, and the properties file
// of -client-configuration, which overrides them. Also reads the PEM files that replace their stores.

import { createPrivateKey, X509Certificate } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { type ClientOptions, digestMd5, type SaslMechanism, type TlsOptions } from '@tskeeper/client'
import { JAVA_INTEGER_MAX, messageOf, nearestName, parseJavaInteger } from '@tskeeper/protocol/basics'
import {
  decodeJavaInteger,
  decodeProperties,
  parseLaunchArguments,
  parseProperties,
} from '@tskeeper/server/internal/config/index'
import { NON_ASCII, readText } from '@tskeeper/storage/disk/text-file'
import type { Environment } from '../command/environment.ts'
import { ShellError } from '../command/shell-error.ts'
import { JAVA_VARIABLES, JVM_FLAG_VARIABLES } from './options.ts'
import { isDisplayableFileName, type PemSource, type PemSources, pemTextOf } from './pem-source.ts'

const SECURE = 'zookeeper.client.secure'
const SSL = 'zookeeper.ssl.'
const VERIFY_HOST = `${SSL}hostnameVerification`
/** Kafka's key for `VERIFY_HOST`, with other values. */
const KAFKA_ALGORITHM = `${SSL}endpoint.identification.algorithm`
const LOGIN_FILE = 'java.security.auth.login.config'
const JAVA_TRUST = 'javax.net.ssl.trustStore'
const USUAL_SECTION = 'Client'
const JAVA_LONG_LIMIT = 2 ** 63
const CERTIFICATE = '-----BEGIN CERTIFICATE-----'
const PRIVATE_KEY = 'PRIVATE KEY-----'

/** Our names for the keys in Kafka's `-zk-tls-config-file`. */
const KAFKA_KEYS: Readonly<Record<string, string>> = {
  [`${SSL}client.enable`]: SECURE,
  [`${SSL}enabled.protocols`]: `${SSL}enabledProtocols`,
  [`${SSL}cipher.suites`]: `${SSL}ciphersuites`,
  [`${SSL}crl.enable`]: `${SSL}crl`,
  [`${SSL}ocsp.enable`]: `${SSL}ocsp`,
  ...Object.fromEntries(
    ['keyStore', 'trustStore'].flatMap((store) =>
      ['location', 'password', 'type'].map((part) => [`${SSL}${store.toLowerCase()}.${part}`, `${SSL}${store}.${part}`]),
    ),
  ),
}
/** Matches the keys that show a wish for TLS, also misspelt ones and other clients' switches. */
const TLS_KEY = /^(zo+ke+per\.|zk\.)?(client\.)?(ssl|tls)\b(?!\.quorum)|^javax\.net\.ssl\.trustStore$/i

/** The supported TLS and authentication properties. */
const KNOWN_KEYS = [
  ...['keyStore', 'client.keyStore', 'trustStore'].flatMap((store) =>
    ['location', 'password', 'passwordPath', 'type'].map((part) => `${SSL}${store}.${part}`),
  ),
  ...['hostnameVerification', 'protocol', 'enabledProtocols', 'ciphersuites', 'crl', 'ocsp'].map((key) => SSL + key),
  ...['', 'config', '.username', '.canonicalize.hostname'].map((key) => `zookeeper.sasl.client${key}`),
  ...[KAFKA_ALGORITHM, LOGIN_FILE, 'java.security.krb5.conf', JAVA_TRUST, `${JAVA_TRUST}Password`],
]

export class ClientConfiguration {
  private readonly environment: Environment
  private readonly warn: (text: string) => void
  private readonly properties: Map<string, string>
  /** The keys from CLIENT_JVMFLAGS and the client's file. Keys from other variables may be meant for the server or other programs. */
  private ownKeys: string[]
  private fileKeys: readonly string[] = []
  /** The source of a setting that looks like a failed attempt to enable TLS. */
  private unclear: string | null

  constructor(file: string | undefined, environment: Environment, warn: (text: string) => void) {
    const { variables } = environment
    this.environment = environment
    this.warn = warn
    // A client reads the same variables as the server, with CLIENT_JVMFLAGS in place of SERVER_JVMFLAGS.
    const flags = { SERVER_JVMFLAGS: variables['CLIENT_JVMFLAGS'] }
    this.properties = new Map(parseLaunchArguments([], { ...variables, ...flags }).properties)
    this.ownKeys = [...parseLaunchArguments([], flags).properties.keys()]
    this.unclear = findUnclearFlag(variables)
    if (file !== undefined)
      this.readFile(file, null, (bytes) => {
        const lines = parseProperties(bytes, file)
        for (const [key, value] of lines) {
          rejectTlsFlag(`${key}=${value}`)
          this.properties.set(key, value)
        }
        this.fileKeys = [...lines.keys()]
        this.ownKeys.push(...this.fileKeys)
        this.unclear ??= findUnclearLine(bytes, file)
      })
    this.renameKafkaKeys()
    this.warnOfUnknownKeys()
  }

  /** Reads the packet size limit and the request timeout. A `jute.maxbuffer` below `packetBytesMin` is ignored. */
  limits(packetBytesMin: number): ClientOptions {
    const maxPacketBytes = this.decodedInteger('jute.maxbuffer')
    if (maxPacketBytes !== null && (maxPacketBytes < 1 || maxPacketBytes > JAVA_INTEGER_MAX))
      throw configurationError(`jute.maxbuffer must be from 1 to ${JAVA_INTEGER_MAX} bytes, not ${this.text('jute.maxbuffer')}`)
    const requestTimeoutMs = this.decimalInteger('zookeeper.request.timeout') ?? 0
    return {
      ...(maxPacketBytes !== null && maxPacketBytes >= packetBytesMin && { maxPacketBytes }),
      // In the Java client, 0 or less means no timeout. A value too long for a timer, such as Java's largest, is meant that way too.
      ...(requestTimeoutMs > 0 && requestTimeoutMs <= JAVA_INTEGER_MAX && { requestTimeoutMs }),
    }
  }

  /**
   * Whether sessions use TLS; null if no setting says. Without `zookeeper.client.secure`, any TLS key of the client's own turns it on.
   * Unlike Java, this rejects invalid values, so that a typo cannot send passwords in plain text.
   */
  isSecure(): boolean | null {
    const word = this.properties.get(SECURE)?.toLowerCase()
    if (word === 'true') return true
    if (this.unclear !== null) {
      const form = `${SECURE}=true or =false: in a file on a line of its own, with no backslash before it, and as a flag after -D`
      throw configurationError(`${this.unclear} mentions secure, but does not set it. Write ${form}`)
    }
    if (word === 'false') return false
    if (word !== undefined) throw configurationError(`${SECURE} must be true or false, without quotes or a trailing comment`)
    for (const [key, value] of [...this.properties].filter(([each]) => nearestName(each, [SECURE]) !== null)) {
      const message = `${key} has no effect; did you mean ${SECURE}?`
      if (/sec|cure/i.test(key) && value.toLowerCase() === 'true') throw configurationError(message)
      this.warn(message)
    }
    return this.hasOwnTlsKey() || null
  }

  hasOwnTlsKey(): boolean {
    return this.ownKeys.some((key) =>
      key.endsWith('security.protocol') ? /ssl/i.test(this.text(key)) : TLS_KEY.test(key) && !/^(false)?$/i.test(this.text(key)),
    )
  }

  async tls(pem: PemSources): Promise<TlsOptions> {
    return {
      ...(await this.trust(pem.ca)),
      ...(await this.identity(pem)),
      ...(await this.protocols()),
      verifyHostName: this.verifiesHostName(),
    }
  }

  async identity({ cert, key }: PemSources): Promise<TlsOptions> {
    // Prefer `client.keyStore`, as Apache's 3.10 does, because `keyStore` may hold a server-only certificate.
    const keys = this.text(`${SSL}client.keyStore.location`) ? `${SSL}client.keyStore` : `${SSL}keyStore`
    const passphrase = this.password(`${keys}.password`)
    if (cert === null) {
      if (key !== null) throw configurationError(`${key.source} needs a certificate: name it with --cert or TSKEEPER_CERT`)
      const store = await this.store(keys, 'keyStore')
      return { ...(store !== null && { certificate: store, key: store }), ...(passphrase && { passphrase }) }
    }
    const certificate = this.readPem(cert, CERTIFICATE, 'certificate in PEM')
    // Reuse the certificate's text if it includes the key, because the file may be a pipe, which can be read only once.
    const own =
      key === null && certificate.includes(PRIVATE_KEY)
        ? certificate
        : this.readPem(key ?? cert, PRIVATE_KEY, 'private key in PEM. Name one with --key or TSKEEPER_KEY')
    try {
      if (!new X509Certificate(certificate).checkPrivateKey(createPrivateKey({ key: own, passphrase })))
        throw new Error('the key belongs to another certificate')
    } catch (error) {
      const reason =
        own.includes('ENCRYPTED') && 'code' in (error as Error) ? `the key needs its ${keys}.password` : messageOf(error)
      throw configurationError(
        `${cert.source}: ${this.nameOf(cert)} cannot be used with the key in ${this.nameOf(key ?? cert)}: ${reason}`,
      )
    }
    return { certificate, key: own, ...(passphrase && { passphrase }) }
  }

  /** Reads the client's login from the JAAS file. The file may be meant for other programs, so the default section is optional. */
  async sasl(): Promise<SaslMechanism | null> {
    const { properties, environment } = this
    const path = this.text(LOGIN_FILE)
    if (path === '' || !this.isOn('zookeeper.sasl.client')) return null
    const logins = await import('@tskeeper/server/internal/security/sasl/logins')
    const text = this.readFile(path, LOGIN_FILE, logins.readLoginText)
    const section = properties.get('zookeeper.sasl.clientconfig')
    try {
      const file = logins.parseLoginFile(text, path, logins.loginFileProperties(properties, environment.workingDirectory))
      if (section === undefined && !file.sections.has(USUAL_SECTION)) {
        if (this.ownKeys.includes(LOGIN_FILE)) this.warn(`${path} gives no login, because it has no section ${USUAL_SECTION}`)
        return null
      }
      for (const warning of file.warnings ?? []) environment.error(`${warning}\n`)
      const kerberos = logins.kerberosLoginOf(file, section ?? USUAL_SECTION)
      if (kerberos !== null) {
        const { kerberosMechanism } = await import('./kerberos-login.ts')
        const canonicalizeHostName = this.isOn('zookeeper.sasl.client.canonicalize.hostname')
        return await kerberosMechanism(kerberos, { properties, canonicalizeHostName }, environment.workingDirectory)
      }
      const { username, password } = logins.loginOf(file, section ?? USUAL_SECTION)
      return digestMd5(username, password)
    } catch (error) {
      throw error instanceof logins.LoginFileError
        ? configurationError(error.message + this.flagAdvice(LOGIN_FILE, 'Correct the file'), error)
        : error
    }
  }

  /** Of a setting's two names, the one in the client's own keys wins, and otherwise ours. */
  private renameKafkaKeys(): void {
    for (const [theirs, ours] of Object.entries(KAFKA_KEYS)) {
      const value = this.properties.get(theirs)
      const isShadowed = this.ownKeys.includes(ours) || (this.properties.has(ours) && !this.ownKeys.includes(theirs))
      if (value !== undefined && !isShadowed) this.properties.set(ours, value)
    }
    this.ownKeys = this.ownKeys.map((key) => KAFKA_KEYS[key] ?? key)
  }

  /**
   * The first of the file, the client's flags and shared flags that has one of the two keys decides, and there our key wins.
   * Apache's client skips the check for every value but true, and Kafka for every value but HTTPS. Here only false and Kafka's
   * documented empty value do, so that a typo cannot admit another server.
   */
  private verifiesHostName(): boolean {
    const source = [this.fileKeys, this.ownKeys, [...this.properties.keys()]].find(
      (each) => each.includes(VERIFY_HOST) || each.includes(KAFKA_ALGORITHM),
    )
    if (source === undefined) return true
    if (source.includes(VERIFY_HOST)) {
      const text = this.text(VERIFY_HOST).trim()
      if (!/^(true|false)$/i.test(text))
        this.warn(`${VERIFY_HOST}=${text} counts as true, unlike in Java. To skip the check of host names, write false`)
      return text.toLowerCase() !== 'false'
    }
    const algorithm = this.text(KAFKA_ALGORITHM)
    if (!/^(https)?$/i.test(algorithm))
      this.warn(`${KAFKA_ALGORITHM}=${algorithm} counts as HTTPS. To skip the check of host names, write nothing after =`)
    return algorithm !== ''
  }

  /** Warns of unsupported TLS and SASL properties. The warnings omit the values, which may be passwords. */
  private warnOfUnknownKeys(): void {
    for (const key of this.ownKeys) {
      const isKnown = KNOWN_KEYS.includes(key) || nearestName(key, [SECURE]) !== null
      if (isKnown || /^(false)?$/i.test(this.text(key)) || !/ssl|tls|sasl|jaas|store\.|security\.protocol/i.test(key)) continue
      const meant = nearestName(key, KNOWN_KEYS)
      this.warn(`${key} has no effect${meant === null ? '' : `; did you mean ${meant}?`}`)
    }
  }

  /** Verifies certificates by Java's rules, because existing trust stores rely on Java accepting more than OpenSSL does. */
  private async trust(ca: PemSource | null): Promise<TlsOptions> {
    const [hasOcsp, hasCrl = false] = [`${SSL}ocsp`, `${SSL}crl`].map((key) => {
      if (!/^(true|false)?$/i.test(this.text(key)))
        throw configurationError(`${key} must be true or false, not ${this.text(key)}`)
      return this.text(key).toLowerCase() === 'true'
    })
    const location = `${SSL}trustStore.location`
    // Without a trust store of its own, a Java client uses that of the JVM, if the file exists.
    const ofJava = ca !== null || this.text(location) ? '' : this.text(JAVA_TRUST)
    if (ofJava && existsSync(resolve(this.environment.workingDirectory, ofJava)))
      this.properties.set(location, ofJava).set(`${SSL}trustStore.password`, this.text(`${JAVA_TRUST}Password`))
    else if (ofJava) this.warn(`${JAVA_TRUST} has no effect, because ${ofJava} does not exist`)
    const store =
      ca === null
        ? await this.store(`${SSL}trustStore`, 'trustStore')
        : this.readPem(ca, CERTIFICATE, `certificate in PEM. Name other stores in ${location}`)
    const lists = `lists of revoked certificates (X509 CRL) in the PEM file of ${location}`
    if (hasOcsp) throw configurationError(`${SSL}ocsp is not supported: use ${SSL}crl=true with ${lists}`)
    if (hasCrl && !store?.includes('-----BEGIN X509 CRL-----'))
      throw configurationError(`${SSL}crl=true needs ${lists}, because the shell does not download them`)
    if (store === null) return {}
    const isTrusted = await (await import('@tskeeper/server/internal/tools')).loadServerTrust(store, hasCrl)
    // With revocation lists, leave `ca` empty: only `verifyCertificate` checks them, and it runs only for chains that `ca` rejects.
    return { ca: hasCrl ? [] : store, verifyCertificate: (peerChain) => isTrusted(peerChain, Date.now()) }
  }

  private async protocols(): Promise<TlsOptions> {
    const { environment } = this
    const list = (key: string): string[] => this.text(key).match(/[^\s,]+/g) ?? []
    const versionKey = this.text(`${SSL}enabledProtocols`) ? `${SSL}enabledProtocols` : `${SSL}protocol`
    const versions = list(versionKey)
    const suites = list(`${SSL}ciphersuites`)
    if (versions.length === 0 && suites.length === 0) return {}
    const { excludesTls13, opensslCiphers } = await import('@tskeeper/server/internal/tools')
    const tls = process.getBuiltinModule('node:tls')
    const isKnown = (cipher: string): boolean => cipher.startsWith('DHE-RSA-') || tls.getCiphers().includes(cipher.toLowerCase())
    const ciphers = opensslCiphers(suites).filter(isKnown)
    if (suites.length > 0 && ciphers.length === 0)
      throw configurationError(`${SSL}ciphersuites=${suites.join()} has no known suite, such as TLS_AES_256_GCM_SHA384`)
    const has12 = versions.includes('TLSv1.2')
    const has13 = versions.includes('TLSv1.3')
    if (!has12 && !has13 && versions.some((version) => version !== 'TLS'))
      environment.error(`${versionKey}=${versions.join()} has no effect: write TLSv1.2, TLSv1.3 or both\n`)
    const isOnly13 = has13 && !has12
    if (isOnly13 && excludesTls13(ciphers)) environment.error(`${SSL}ciphersuites has no suite of TLS 1.3, so it has no effect\n`)
    // The client has no option for the maximum TLS version, so set the process-wide default. The shell owns this process.
    else if (excludesTls13(ciphers) || (has12 && !has13)) tls.DEFAULT_MAX_VERSION = 'TLSv1.2'
    return { ...(isOnly13 ? { versionMin: 'TLSv1.3' } : {}), ...(ciphers.length === 0 ? {} : { ciphers: ciphers.join(':') }) }
  }

  /** The password itself, or the content of the file that `<key>Path` names. Blanks at its end belong to it, but no newline. */
  private password(key: string): string {
    const file = this.text(`${key}Path`)
    return file === '' ? this.text(key) : this.readFile(file, `${key}Path`, readText).replace(/[\r\n]+$/, '')
  }

  /** Returns the store in PEM, or null if none is configured. The format is detected from the contents. */
  private async store(prefix: string, use: 'keyStore' | 'trustStore'): Promise<string | null> {
    const key = `${prefix}.location`
    const file = this.text(key)
    if (file === '') return null
    const content = this.readFile(file, key, (bytes) => (isBinaryStore(bytes) ? bytes : readText(bytes, file, NON_ASCII)))
    if (typeof content === 'string') {
      if (content.includes('-----BEGIN ')) return content
      throw configurationError(`${key}: ${file} is not a PEM, PKCS12 or JKS file`)
    }
    const type = this.text(`${prefix}.type`).toUpperCase() === 'BCFKS' ? 'BCFKS' : null
    const { loadStoreAsPem } = await import('@tskeeper/server/internal/tools')
    return loadStoreAsPem(content, use, type, this.password(`${prefix}.password`) || null).catch((error: Error) => {
      throw configurationError(`${key}: ${file} cannot be used: ${error.message}; check the file and ${prefix}.password`, error)
    })
  }

  private readPem(pem: PemSource, mark: string, content: string): string {
    const { value, source } = pem
    const isOption = source.startsWith('--')
    const given = pemTextOf(value)
    if (given !== null && isOption)
      throw configurationError(
        `${source} takes a file's name, because other users of the machine can see arguments. Put PEM text into TSKEEPER_${source.slice(2).toUpperCase()}`,
      )
    if (given === null && !isDisplayableFileName(pem, this.environment.workingDirectory))
      throw configurationError(
        `${source} ${isOption ? 'names no file' : 'names no file, and has no PEM text (-----BEGIN ...)'}. Its value is not shown, because it may be a secret`,
      )
    const text = given ?? this.readFile(value, source, (bytes) => (isBinaryStore(bytes) ? '' : readText(bytes, value, NON_ASCII)))
    if (text.includes(mark)) return text
    throw configurationError(`${source}: ${given === null ? `${value} has no` : 'the text has no complete'} ${content}`)
  }

  private nameOf({ value, source }: PemSource): string {
    return pemTextOf(value) === null ? value : `the text of ${source}`
  }

  /** `source` is the key or option that names the file. */
  private readFile<T>(file: string, source: string | null, parse: (bytes: Uint8Array, name: string) => T): T {
    try {
      return parse(readFileSync(resolve(this.environment.workingDirectory, file)), file)
    } catch (error) {
      const problem = `${file} cannot be read: ${messageOf(error)}`
      throw configurationError(
        source === null ? problem : `${source}: ${problem}${this.flagAdvice(source, 'Name a file that you can read')}`,
        error,
      )
    }
  }

  /** Names the variable that sets the key, which the user may never have seen. Empty if the value has another source. */
  private flagAdvice(key: string, remedy: string): string {
    const name = [...JVM_FLAG_VARIABLES, ...JAVA_VARIABLES].find((each) => {
      const { properties } = parseLaunchArguments([], { JVMFLAGS: this.environment.variables[each] })
      return properties.get(key) === this.text(key)
    })
    if (name === undefined) return ''
    const move = name === 'CLIENT_JVMFLAGS' ? '' : ". If it is the server's, move it to SERVER_JVMFLAGS"
    return `\n${name} sets -D${key}. ${remedy}, or remove that flag${move}`
  }

  /** Reads a switch like Java's `Boolean.parseBoolean`, for which every value but `true` is false. The default is true. */
  private isOn(key: string): boolean {
    const text = this.properties.get(key) ?? 'true'
    if (!/^(true|false)$/i.test(text)) this.warn(`${key}=${text} counts as false, as in Java. Write true or false`)
    return text.toLowerCase() === 'true'
  }

  /** Reads a number like Java's `Long.parseLong`, which knows neither octal nor hexadecimal. Null if the key is not set. */
  private decimalInteger(key: string): number | null {
    const text = this.text(key).trim()
    const value = parseJavaInteger(text, -JAVA_LONG_LIMIT, JAVA_LONG_LIMIT)
    if (value === null && text !== '')
      throw configurationError(`${key} must be a whole decimal number of up to 64 bits, such as 30000, not ${text}`)
    return value
  }

  /** Reads a number like Java's `Integer.decode`, in which 0x means hexadecimal and 0 octal. Null if the key is not set. */
  private decodedInteger(key: string): number | null {
    const text = this.text(key).trim()
    const value = decodeJavaInteger(text)
    if (value === null && /^[+-]?0\d+$/.test(text))
      throw configurationError(`${key}=${text} has a leading 0, which means octal in Java. Remove the 0`)
    if (value === null && text !== '') throw configurationError(`${key} must be a whole number, not ${text}`)
    return value
  }

  private text(key: string): string {
    return this.properties.get(key) ?? ''
  }
}

/** Matches a ZooKeeper key that ends in `secure`, but not a path, `secureClientPort` or another program's key. */
const MENTION = /(?:client[._-]?|(?:^|[\s"']|-D)(?:(?:zookeeper|zk)[\w.]{0,40}[._])?)secure(?:["']?\s*[=:]|\s+true)/i

/** Whether the text looks like a failed attempt to enable TLS. */
function mayAskForTls(text: string): boolean {
  return (MENTION.test(text) || text.includes(SECURE)) && !/secure\W*false\W*$/i.test(text)
}

function findUnclearFlag(variables: Environment['variables']): string | null {
  const isUnclear = (word: string): boolean => !word.startsWith(`-D${SECURE}=`) && mayAskForTls(word)
  return JVM_FLAG_VARIABLES.find((name) => variables[name]?.split(/\s+/).some(isUnclear)) ?? null
}

/** A flag that was pasted into the file sets nothing, so the session would be plain, or trust other authorities. */
function rejectTlsFlag(line: string): void {
  const key = line.match(/(?<=(?:^|[\s"'=])-D)[\w.]+/g)?.find((name) => TLS_KEY.test(name))
  if (key !== undefined) throw new Error(`-D${key} is a flag. Write ${key}=... on a line of its own, without -D`)
}

function findUnclearLine(bytes: Uint8Array, file: string): string | null {
  let isContinued = false
  for (const [index, line] of decodeProperties(bytes, file).text.split('\n').entries()) {
    if (!isContinued && /^\s*[#!]/.test(line)) continue
    const setsKey = !isContinued && line.trim().split(/[\s=:]/, 1)[0] === SECURE
    if (!setsKey && !/^\s*(?:;|\/\/)/.test(line) && mayAskForTls(line)) return `${file}, line ${index + 1},`
    isContinued = line.replaceAll('\\\\', '').endsWith('\\')
  }
  return null
}

/** PKCS12 starts with a DER SEQUENCE with a long-form length, and JKS with its magic number. */
function isBinaryStore([first, second = 0]: Uint8Array): boolean {
  return (first === 0x30 && second >= 0x80) || (first === 0xfe && second === 0xed)
}

function configurationError(message: string, cause?: unknown): ShellError {
  return new ShellError(message, { code: 'BAD_CONFIGURATION', exitCode: 2, cause })
}
