// The server's use of Kerberos, with a fake library. `tests/compat/kerberos` uses the real one.

import { describe, expect, test } from 'vitest'
import { RecordingLogger } from '../../../../../tests/support/recording-logger.ts'
import type { Kerberos } from '../../../../kerberos/src/index.ts'
import type { SaslSettings } from '../../../src/config/sasl-settings.ts'
import { AuthenticatedNetwork } from '../../../src/ensemble/link/authenticated-network.ts'
import { noopConnectionHandler } from '../../../src/runtime/network.ts'
import { ClientSaslAuthenticator } from '../../../src/security/sasl/client-sasl-authenticator.ts'
import { parseLoginFile } from '../../../src/security/sasl/jaas-file.ts'
import { type KerberosLogin, kerberosLoginOf } from '../../../src/security/sasl/jaas-section.ts'
import { KerberosAcceptor } from '../../../src/security/sasl/kerberos-acceptor.ts'
import type { KerberosCredentials, KerberosLibrary } from '../../../src/security/sasl/kerberos-package.ts'
import { KerberosPeerTickets } from '../../../src/security/sasl/kerberos-peer-tickets.ts'
import { KerberosCredentialLoader } from '../../../src/security/sasl/kerberos-setup.ts'
import { AuthFailureLogLimiter, TemporarySaslError } from '../../../src/security/sasl/mechanism.ts'
import { PeerSaslAuthenticator } from '../../../src/security/sasl/peer-sasl-authenticator.ts'
import { InMemoryRuntime } from '../../ensemble/in-memory-runtime.ts'

const KEY = { principal: 'zk/one@HOME' }
const DEFAULTS = { realm: 'HOME', keytab: '/etc/krb5.keytab' }
const TIMEOUT_MS = 2000

/** A ticket is the client's principal as text, and a login has two round trips. */
class FakeLibrary implements Pick<Kerberos, 'defaults' | 'close'>, KerberosLibrary {
  readonly prepared: string[] = []
  acceptedSteps = 0
  /** Every request to the KDC waits for this. */
  kdc: () => Promise<void> = async () => {}

  async defaults() {
    return DEFAULTS
  }

  async keytabEntries(keytab?: string) {
    if (keytab === '/none') throw new Error('cannot read the keytab /none')
    return [{ principal: KEY.principal, version: 1 }]
  }

  accept() {
    let name: string | null = null
    const exchange = {
      principal: null as string | null,
      step: async (token: Uint8Array | null) => {
        this.acceptedSteps++
        exchange.principal = name
        name ??= new TextDecoder().decode(token ?? undefined)
        return exchange.principal === null ? Uint8Array.of(1) : null
      },
    }
    return exchange
  }

  initiate({ principal }: KerberosCredentials) {
    return {
      start: () => this.kdc().then(() => new TextEncoder().encode(principal)),
      step: async (token: Uint8Array | null) => token,
    }
  }

  async prepare(_: KerberosCredentials, service: string, isRejected = false) {
    this.prepared.push(isRejected ? `${service} again` : service)
    await this.kdc()
    return 5000
  }

  close() {}
}

function promisesSettled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

function membersOf(hosts: string[], canonicalName: ((host: string) => Promise<string | null>) | null = null) {
  const world = new InMemoryRuntime()
  const library = new FakeLibrary()
  const logger = new RecordingLogger()
  const { timers } = world.runtime
  const members = new KerberosPeerTickets({
    library,
    credentials: KEY,
    servicePrincipal: 'zk/_HOST',
    canonicalName,
    timers,
    logger,
  })
  members.follow(() => hosts)
  const pass = async (durationMs: number): Promise<void> => {
    await promisesSettled()
    for (let passed = 0; passed < durationMs; passed += 100) {
      world.advance(100)
      await promisesSettled()
    }
  }
  return { world, library, logger, members, pass }
}

describe('members', () => {
  test('tickets are fetched in advance and renewed, for the current members only', async () => {
    const hosts = ['One', 'two']
    const { library, members, pass } = membersOf(hosts)
    await pass(0)
    expect(library.prepared.splice(0)).toEqual(['zk/one', 'zk/two'])
    hosts[1] = 'three'
    members.follow(() => hosts)
    await pass(5500)
    expect(library.prepared.splice(0).sort()).toEqual(['zk/one', 'zk/three', 'zk/three'])
    members.close()
    await pass(6000)
    expect(library.prepared).toEqual([])
  })

  test('a failing KDC is asked less and less often, and is logged once', async () => {
    const { library, logger, pass } = membersOf(['one'])
    library.kdc = () => Promise.reject(new Error('no KDC'))
    await pass(8000)
    expect(library.prepared).toHaveLength(4)
    library.kdc = async () => {}
    await pass(8000)
    expect(logger.lines).toEqual([
      expect.stringMatching(/No new Kerberos ticket .* one.*no KDC/),
      expect.stringMatching(/one again/),
    ])
  })

  test.each(['zk/three@HOME', 'one@HOME', 'zk/ONE@HOME', 'zk/one/x@HOME', 'zk\\/one@HOME'])(
    '%s is not a member',
    async (name) => {
      await expect(membersOf(['one']).members.authorize(name)).rejects.toThrow(`${name} is not a member`)
    },
  )

  test('canonical names replace the hosts, and outlast a failure of DNS', async () => {
    let answer: string | null = 'one.test'
    const { library, members, pass } = membersOf(['10.0.0.1'], async () => answer)
    answer = null
    await pass(5500)
    expect(library.prepared).toEqual(['zk/one.test', 'zk/one.test'])
    await expect(members.authorize('zk/one.test@HOME')).resolves.toBeUndefined()
  })

  test("a member is authorized while the first lookup of another member's name hangs", async () => {
    const { members } = membersOf(['10.0.0.1', '10.0.0.2'], (host) =>
      host === '10.0.0.1' ? new Promise(() => {}) : Promise.resolve('two.test'),
    )
    await expect(members.authorize('zk/two.test@HOME')).resolves.toBeUndefined()
  })

  /** Connects a learner to the leader at `host`. Returns what each side saw. */
  async function connectAs(principal: string, host: string, isKdcHanging = false) {
    const { world, library, logger, members, pass } = membersOf(['127.0.0.1'])
    if (isKdcHanging) library.kdc = () => new Promise(() => {})
    const acceptor = new KerberosAcceptor(library, KEY)
    const exchanges = new PeerSaslAuthenticator({
      settings: { learnerRequires: true, serverRequires: true },
      connect: (to) => members.connect({ principal }, to),
      accept: (isOpen) => acceptor.begin(isOpen, (name) => members.authorize(name)),
      members,
      failures: null,
      timers: world.runtime.timers,
      logger,
    })
    const network = new AuthenticatedNetwork(world, exchanges, TIMEOUT_MS, logger)
    const seen: string[] = []
    network.listen(
      { host, port: 2888, backlog: -1, keepAlive: false },
      () => seen.push('accepted'),
      () => {},
    )
    world.settle()
    const options = { host, port: 2888, timeoutMs: 1000, noDelay: true, keepAlive: false }
    network.connect(options, noopConnectionHandler, (error) => seen.push(error?.message ?? 'connected'))
    await pass(2 * TIMEOUT_MS)
    return { seen, prepared: library.prepared }
  }

  test("a learner is connected only after the leader's confirmation", async () => {
    expect((await connectAs('zk/127.0.0.1@HOME', '127.0.0.1')).seen).toEqual(['accepted', 'connected'])
  })

  test('a refused learner replaces its ticket', async () => {
    const { seen, prepared } = await connectAs('zk/other@HOME', '127.0.0.1')
    expect(seen).toEqual([expect.stringContaining("does not accept this server's ticket for zk/127.0.0.1")])
    expect(prepared).toContain('zk/127.0.0.1 again')
  })

  test('a host outside the configuration gets no ticket', async () => {
    expect((await connectAs('zk/127.0.0.1@HOME', '127.0.0.2')).seen).toEqual([
      expect.stringContaining('not the host of a member'),
    ])
  })

  test('a login that waits for the KDC ends at its timeout', async () => {
    expect((await connectAs('zk/127.0.0.1@HOME', '127.0.0.1', true)).seen).toEqual([
      expect.stringContaining('check that the KDC answers'),
    ])
  })
})

test('waiting logins are bounded, and those of closed connections never reach the library', async () => {
  const library = new FakeLibrary()
  const acceptor = new KerberosAcceptor(library, KEY)
  const token = new Uint8Array(63 * 1024)
  const results = await Promise.allSettled(
    Array.from({ length: 600 }, async (_, index) => acceptor.begin(() => index < 20).step(token)),
  )
  expect(library.acceptedSteps).toBe(20)
  // 16 steps run, and 512 wait.
  expect(results.filter((result) => result.status === 'rejected' && result.reason instanceof TemporarySaslError)).toHaveLength(72)
  expect(await acceptor.begin(() => true).step(token)).toEqual(Uint8Array.of(1))
})

test('the login of a client that has closed its side never reaches the library', async () => {
  const library = new FakeLibrary()
  const acceptor = new KerberosAcceptor(library, KEY)
  const accept = (isOpen: () => boolean) => acceptor.begin(isOpen)
  const exchanges = new ClientSaslAuthenticator(
    { accept, passwordOf: () => null, idOf: String, failures: null },
    {} as SaslSettings,
  )
  for (const hasClientLeft of [true, false]) await exchanges.step({ isOpen: true, hasClientLeft }, Uint8Array.of(1))
  expect(library.acceptedSteps).toBe(1)
})

test('each reason for a failure is logged three times in a minute, and at most 50 reasons', () => {
  let nowMs = 0
  const failures = new AuthFailureLogLimiter(() => nowMs)
  expect(['a', 'a', 'a', 'a', 'b'].map((reason) => failures.isRepeat(reason))).toEqual([false, false, false, true, false])
  expect(Array.from({ length: 100 }, (_, index) => failures.isRepeat(`${index}`)).indexOf(true)).toBe(48)
  nowMs = 60_000
  expect(failures.isRepeat('a')).toBe(false)
})

describe('login sections', () => {
  const sections = new KerberosCredentialLoader(new FakeLibrary(), DEFAULTS)
  const loginWith = (options: string) =>
    kerberosLoginOf(parseLoginFile(`Server { Krb5LoginModule required ${options}; };`, 'jaas.conf'), 'Server') as KerberosLogin

  test("the default realm and the system's keytab fill the gaps", async () => {
    expect(await sections.serviceKeyOf(loginWith('useKeyTab=true principal="zk/one"'))).toEqual({
      ...KEY,
      keytab: DEFAULTS.keytab,
    })
  })

  test('a learner may use a ticket cache, and needs some credentials', async () => {
    expect(await sections.credentialsOf(loginWith('useTicketCache=true ticketCache="/c"'))).toEqual({ ticketCache: '/c' })
    await expect(sections.credentialsOf(loginWith(''))).rejects.toThrow('it needs useKeyTab=true or useTicketCache=true')
  })

  test.each([
    ['useTicketCache=true', 'accepts logins, so it needs useKeyTab=true'],
    ['useKeyTab=true', 'has no principal: write principal="service/host@REALM"'],
    ['useKeyTab=true principal="*"', 'has the principal "*": write'],
    [
      'useKeyTab=true principal="zk/two"',
      'has the principal zk/two@HOME, but the keytab /etc/krb5.keytab has keys only for zk/one@HOME',
    ],
    ['useKeyTab=true principal="zk/one" keyTab="/none"', 'cannot be used: cannot read the keytab /none'],
  ])('a server section with %s is refused', async (options, message) => {
    await expect(sections.serviceKeyOf(loginWith(options))).rejects.toThrow(`jaas.conf:1: the section Server ${message}`)
  })

  test('without the package, the error says what to install', async () => {
    const settings = { configFile: null, nameRules: '', canonicalizesHosts: false }
    await expect(KerberosCredentialLoader.open(loginWith(''), settings, new InMemoryRuntime().runtime as never)).rejects.toThrow(
      /jaas.conf:1: .* needs the package @tskeeper\/kerberos .*install it with npm/,
    )
  })
})

test('another package under the name of the Kerberos package is reported, with the way to the right one', async () => {
  const text = 'Server { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true principal="zk/one"; };'
  const login = kerberosLoginOf(parseLoginFile(text, 'jaas.conf'), 'Server') as KerberosLogin
  const runtime = { findPackage: () => 'file:///main.js', importPackage: async () => ({ connect() {} }) }
  await expect(KerberosCredentialLoader.open(login, { configFile: null } as never, runtime as never)).rejects.toThrow(
    /^jaas\.conf:1: .*A git address installs the main package.*npm run tarball/,
  )
})
