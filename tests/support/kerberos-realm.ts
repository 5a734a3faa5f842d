// A Kerberos realm in a temporary directory, with MIT's KDC on loopback. It needs the Debian packages `krb5-kdc`,
// `krb5-admin-server` and `krb5-user`.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from './server-process.ts'
import { until } from './waiting.ts'

export const REALM = 'EXAMPLE.TEST'

export interface RealmOptions {
  /** Each of these principals, without the realm, gets a random key in a keytab of its own. */
  readonly principals: readonly string[]
  /** The tolerated clock skew. An expired ticket is accepted for this long. */
  readonly clockSkewSeconds?: number
}

export class KerberosRealm implements AsyncDisposable {
  readonly directory: string = mkdtempSync(join(tmpdir(), 'tskeeper-realm-'))
  /** The path of `krb5.conf`. */
  readonly configFile: string = join(this.directory, 'krb5.conf')
  /** The path of the ticket cache that `kinit` fills. */
  readonly ticketCache: string = join(this.directory, 'tickets')
  /** The variables that make MIT's programs and library use this realm. */
  readonly environment: Readonly<Record<string, string>> = {
    KRB5_CONFIG: this.configFile,
    KRB5_KDC_PROFILE: join(this.directory, 'kdc.conf'),
    KRB5CCNAME: `FILE:${this.ticketCache}`,
    KRB5RCACHEDIR: this.directory,
  }
  private kdc: ChildProcess | null = null

  static async start({ principals, clockSkewSeconds = 300 }: RealmOptions): Promise<KerberosRealm> {
    const realm = new KerberosRealm()
    try {
      realm.configure(`127.0.0.1:${await freePort()}`, clockSkewSeconds)
      realm.run('kdb5_util', 'create', '-s', '-P', 'scratch')
      for (const principal of principals) realm.addPrincipal(principal)
      await realm.startKdc()
      return realm
    } catch (error) {
      await realm[Symbol.asyncDispose]()
      throw error
    }
  }

  keytabOf(principal: string): string {
    return join(this.directory, `${principal.replace(/\W/g, '_')}.keytab`)
  }

  /** `options` are those of kadmin's `addprinc`, such as `-maxlife 5s`. */
  addPrincipal(principal: string, options = ''): void {
    this.admin(`addprinc -randkey +requires_preauth ${options} ${principal}`)
    this.rotateKey(principal)
  }

  /** Gives the principal a new key version, and appends it to `keytab`. */
  rotateKey(principal: string, keytab: string = this.keytabOf(principal)): void {
    this.admin(`ktadd -k ${keytab} ${principal}`)
  }

  /** Fills the ticket cache from the principal's keytab. `options` are those of `kinit`. */
  kinit(principal: string, ...options: string[]): void {
    this.run('kinit', ...options, '-k', '-t', this.keytabOf(principal), principal)
  }

  /** Writes a login file whose sections log in from keytabs, and returns its path. */
  writeLoginFile(name: string, principalsBySection: Readonly<Record<string, string>>): string {
    const sections = Object.entries(principalsBySection).map(
      ([section, principal]) => `${section} {
  com.sun.security.auth.module.Krb5LoginModule required
  useKeyTab=true
  keyTab="${this.keytabOf(principal)}"
  storeKey=true
  useTicketCache=false
  principal="${principal}@${REALM}";
};
`,
    )
    const path = join(this.directory, `${name}.jaas`)
    writeFileSync(path, sections.join(''))
    return path
  }

  admin(query: string): string {
    return this.run('kadmin.local', '-q', query)
  }

  /** Runs one of MIT's programs in this realm, and returns its output. */
  run(program: string, ...words: string[]): string {
    return execFileSync(pathOf(program), words, { env: { ...process.env, ...this.environment }, encoding: 'utf8', stdio: 'pipe' })
  }

  async startKdc(): Promise<void> {
    const env = { ...process.env, ...this.environment }
    const kdc = spawn(pathOf('krb5kdc'), ['-n'], { env, stdio: ['ignore', 'ignore', 'pipe'] })
    this.kdc = kdc
    const kill = (): boolean => kdc.kill('SIGKILL')
    process.once('exit', kill)
    kdc.once('exit', () => process.off('exit', kill))
    let log = ''
    kdc.stderr.on('data', (text) => {
      log += text
    })
    await until(
      () => log.includes('commencing operation'),
      () => `the KDC does not start: ${log}`,
    )
  }

  /** The KDC's port then refuses connections. */
  async stopKdc(): Promise<void> {
    const { kdc } = this
    this.kdc = null
    if (kdc?.kill('SIGKILL')) await once(kdc, 'exit')
  }

  /** The KDC's port then accepts connections, and never answers. */
  pauseKdc(): void {
    this.kdc?.kill('SIGSTOP')
  }

  resumeKdc(): void {
    this.kdc?.kill('SIGCONT')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopKdc()
    rmSync(this.directory, { recursive: true, force: true })
  }

  private configure(address: string, clockSkewSeconds: number): void {
    writeFileSync(
      this.configFile,
      `[libdefaults]
  default_realm = ${REALM}
  dns_lookup_kdc = false
  dns_lookup_realm = false
  dns_canonicalize_hostname = false
  qualify_shortname = ""
  rdns = false
  udp_preference_limit = 1
  clockskew = ${clockSkewSeconds}
[realms]
  ${REALM} = {
    kdc = ${address}
  }
`,
    )
    writeFileSync(
      join(this.directory, 'kdc.conf'),
      `[kdcdefaults]
  kdc_listen = ${address}
  kdc_tcp_listen = ${address}
[realms]
  ${REALM} = {
    database_name = ${join(this.directory, 'principals')}
    key_stash_file = ${join(this.directory, 'stash')}
    supported_enctypes = aes256-cts-hmac-sha1-96:normal
  }
[logging]
  default = STDERR
`,
    )
  }
}

/** The PATH of an ordinary user lacks /usr/sbin. */
function pathOf(program: string): string {
  const path = [`/usr/sbin/${program}`, `/usr/bin/${program}`].find(existsSync)
  if (path !== undefined) return path
  throw new Error(`${program} is missing: install the Debian packages krb5-kdc, krb5-admin-server and krb5-user`)
}
