// Reads the Java client's settings: system properties (`-Dname=value`) in variables such as CLIENT_JVMFLAGS, and the properties file
// of -client-configuration, which overrides them.

import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { type ClientOptions, digestMd5, type SaslMechanism, type TlsOptions } from '@tskeeper/client'
import { nearestName } from '@tskeeper/protocol/basics'
import { parseLaunchArguments, parseProperties } from '@tskeeper/server/config'
import { readText } from '@tskeeper/storage/disk/text-file'
import type { Environment } from '../environment.ts'
import { ShellError } from './shell-error.ts'

/** The exit code for invalid settings. */
export const EXIT_BAD_CONFIGURATION = 2

type Properties = ReadonlyMap<string, string>

/** Returns the client options for TLS, SASL, the maximum packet size and the request timeout. */
export async function readClientConfiguration(file: string | null, environment: Environment): Promise<ClientOptions> {
  const properties = new Map(systemProperties(environment.variables))
  let unclear = findUnclearFlag(environment.variables)
  if (file !== null) {
    readFile(file, '', environment, (bytes) => {
      for (const [key, value] of parseProperties(bytes, file)) properties.set(key, value)
      unclear ??= findUnclearLine(bytes, file)
    })
  }
  const maxPacketBytes = wholeNumber(properties, 'jute.maxbuffer')
  const requestTimeoutMs = wholeNumber(properties, 'zookeeper.request.timeout')
  const tls = isSecure(properties, unclear, environment) ? await readTls(properties, environment) : null
  const sasl = await readSasl(properties, environment)
  return {
    ...(maxPacketBytes === null ? {} : { maxPacketBytes }),
    // In the Java client, 0 means no timeout.
    ...(requestTimeoutMs === null || requestTimeoutMs === 0 ? {} : { requestTimeoutMs }),
    ...(tls === null ? {} : { tls }),
    ...(sasl === null ? {} : { sasl }),
  }
}

/** The shell reads the same variables as the server, with CLIENT_JVMFLAGS in place of SERVER_JVMFLAGS. */
function systemProperties(variables: Environment['variables']): Properties {
  return parseLaunchArguments([], { ...variables, SERVER_JVMFLAGS: variables['CLIENT_JVMFLAGS'] }).properties
}

function wholeNumber(properties: Properties, key: string): number | null {
  const text = properties.get(key)
  if (text === undefined || text === '') return null
  if (!/^(0x[0-9a-fA-F]{1,7}|\d{1,9})$/.test(text)) throw configurationError(`${key} must be a whole number, not ${text}`, null)
  return Number(text)
}

const SECURE = 'zookeeper.client.secure'

/** Matches a ZooKeeper key that ends in `secure`, but not a path, `secureClientPort` or another program's key. */
const MENTION = /(?:client[._-]?|(?:^|[\s"']|-D)(?:(?:zookeeper|zk)[\w.]{0,40}[._])?)secure(?:["']?\s*[=:]|\s+true)/i

/** Whether the text looks like a failed attempt to enable TLS. */
function mayAskForTls(text: string): boolean {
  return (MENTION.test(text) || text.includes(SECURE)) && !/secure\W*false\W*$/i.test(text)
}

function findUnclearFlag(variables: Environment['variables']): string | null {
  const isUnclear = (word: string): boolean => !word.startsWith(`-D${SECURE}=`) && mayAskForTls(word)
  return ['CLIENT_JVMFLAGS', 'JVMFLAGS'].find((name) => variables[name]?.split(/\s+/).some(isUnclear)) ?? null
}

function findUnclearLine(bytes: Uint8Array, file: string): string | null {
  // ASCII text appended to a UTF-16 file decodes as other characters, so search the raw bytes.
  if (bytes.subarray(0, -1).includes(0) && Buffer.from(bytes).includes('secure')) return `${file}, in a part that is not UTF-16,`
  let isContinued = false
  for (const [index, line] of readText(bytes, file).split('\n').entries()) {
    if (!isContinued && /^\s*[#!]/.test(line)) continue
    const setsKey = !isContinued && line.trim().split(/[\s=:]/, 1)[0] === SECURE
    if (!setsKey && !/^\s*(?:;|\/\/)/.test(line) && mayAskForTls(line)) return `${file}, line ${index + 1},`
    isContinued = line.replaceAll('\\\\', '').endsWith('\\')
  }
  return null
}

/** Java treats any value but `true` as false. This is stricter, so that a typo cannot send passwords in plain text. */
function isSecure(properties: Properties, unclear: string | null, environment: Environment): boolean {
  const word = properties.get(SECURE)?.toLowerCase()
  if (word === 'true') return true
  if (unclear === null && word !== undefined && word !== 'false')
    throw configurationError(`${SECURE} must be true or false, without quotes or a trailing comment`, null)
  if (unclear !== null) {
    const form = `${SECURE}=true or =false: in a file on a line of its own, with no backslash before it, and as a flag after -D`
    throw configurationError(`${unclear} mentions secure, but does not set it. Write ${form}`, null)
  }
  const misspelt = word === undefined ? [...properties].filter(([key]) => nearestName(key, [SECURE]) !== null) : []
  for (const [key, value] of misspelt) {
    const message = `${key} has no effect; did you mean ${SECURE}?`
    if (/sec|cure/i.test(key) && value.toLowerCase() === 'true') throw configurationError(message, null)
    environment.error(`${message}\n`)
  }
  return false
}

async function readTls(properties: Properties, environment: Environment): Promise<TlsOptions> {
  // As in Apache's 3.10, the store for outgoing connections wins. The other one may hold a certificate that only a server can use.
  const keys = properties.get('zookeeper.ssl.client.keyStore.location')
    ? 'zookeeper.ssl.client.keyStore'
    : 'zookeeper.ssl.keyStore'
  const keyStore = readPem(properties, `${keys}.location`, environment)
  const trustStore = readPem(properties, 'zookeeper.ssl.trustStore.location', environment)
  const passphrase = readPassword(properties, `${keys}.password`, environment)
  return {
    ...(trustStore === null ? {} : { ca: trustStore, verifyCertificate: await trustOf(trustStore) }),
    ...(keyStore === null ? {} : { certificate: keyStore, key: keyStore }),
    ...(passphrase === '' ? {} : { passphrase }),
    verifyHostName: properties.get('zookeeper.ssl.hostnameVerification') !== 'false',
  }
}

/** Verifies certificates by Java's rules, because existing trust stores rely on Java accepting more than OpenSSL does. */
async function trustOf(store: string): Promise<(shown: readonly Uint8Array[]) => boolean> {
  const { loadServerTrust } = await import('@tskeeper/server/tools')
  const isTrusted = await loadServerTrust(store)
  return (shown) => isTrusted(shown, Date.now())
}

/** Reads the client's login from the JAAS file. The file may be meant for other programs, so the default section is optional. */
async function readSasl(properties: Properties, environment: Environment): Promise<SaslMechanism | null> {
  const path = properties.get('java.security.auth.login.config') ?? ''
  if (path === '' || properties.get('zookeeper.sasl.client') === 'false') return null
  const { kerberosLoginOf, LoginFileError, loginFileProperties, loginOf, parseLoginFile } = await import(
    '@tskeeper/server/logins'
  )
  const text = readFile(path, 'java.security.auth.login.config: ', environment, readText)
  const section = properties.get('zookeeper.sasl.clientconfig')
  try {
    const file = parseLoginFile(text, path, loginFileProperties(properties, environment.workingDirectory))
    if (section === undefined && !file.sections.has(USUAL_SECTION)) return null
    const kerberos = kerberosLoginOf(file, section ?? USUAL_SECTION)
    if (kerberos !== null)
      return await (await import('./kerberos-login.ts')).kerberosMechanism(kerberos, properties, environment.workingDirectory)
    const { username, password } = loginOf(file, section ?? USUAL_SECTION)
    return digestMd5(username, password)
  } catch (error) {
    if (!(error instanceof LoginFileError)) throw error
    throw configurationError(error.message, error)
  }
}

const USUAL_SECTION = 'Client'

/** The password itself, or the content of the file that `<key>Path` names. */
function readPassword(properties: Properties, key: string, environment: Environment): string {
  const file = properties.get(`${key}Path`) ?? ''
  if (file === '') return properties.get(key) ?? ''
  return readFile(file, `${key}Path: `, environment, readText).trimEnd()
}

function readPem(properties: Properties, key: string, environment: Environment): string | null {
  const file = properties.get(key) ?? ''
  if (file === '') return null
  const text = readFile(file, `${key}: `, environment, (bytes) => (isBinaryStore(bytes) ? '' : readText(bytes, file)))
  if (text.includes('-----BEGIN ')) return text
  throw configurationError(
    `${key}: ${file} is not PEM. Turn a PKCS12 store into PEM with: openssl pkcs12 -in ${file} -out store.pem`,
    null,
  )
}

/** PKCS12 starts with a DER SEQUENCE with a long-form length, and JKS with its magic number. */
function isBinaryStore([first, second = 0]: Uint8Array): boolean {
  return (first === 0x30 && second >= 0x80) || (first === 0xfe && second === 0xed)
}

function readFile<T>(file: string, prefix: string, environment: Environment, parse: (bytes: Uint8Array, name: string) => T): T {
  try {
    return parse(readFileSync(resolve(environment.workingDirectory, file)), file)
  } catch (error) {
    throw configurationError(`${prefix}${file} cannot be read: ${error instanceof Error ? error.message : String(error)}`, error)
  }
}

function configurationError(message: string, cause: unknown): ShellError {
  return new ShellError(message, { code: 'BAD_CONFIGURATION', exitCode: EXIT_BAD_CONFIGURATION, cause })
}
