// Hostname verification with the members' address cache, while reverse lookups give nothing.

import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { RecordingLogger } from '../../../../../tests/support/recording-logger.ts'
import { DnsCachingNetwork } from '../../../src/ensemble/link/dns-caching-network.ts'
import type { ListenOptions, LookUp, MemberHosts, Network } from '../../../src/runtime/network.ts'
import { verifyPeerHostname } from '../../../src/runtime/node/peer-hostname.ts'
import { InMemoryRuntime } from '../../ensemble/in-memory-runtime.ts'

const PEMS = JSON.parse(readFileSync(new URL('../../../../../tests/support/golden/tls/hostnames.json', import.meta.url), 'utf8'))
const ZK1 = 'zk1.members.test'
const ZK2 = 'zk2.members.test'
const PEER = '192.0.2.1'
const OTHER = '192.0.2.2'
const BLAMED = /^the certificate is for /

/** The member names that each certificate vouches for. */
const NAMES: Record<string, string[]> = {
  zk1: [ZK1],
  zk2: [ZK2],
  zk3: [],
  wildcard: [ZK1, ZK2],
  subject: [ZK1],
  subjectWithAddress: [],
  subjectWithName: [],
  addressAsName: [],
}
const CERTIFICATES = new Map(Object.keys(NAMES).map((label) => [label, new X509Certificate(PEMS[label])]))

type Answer = readonly string[] | 'fails' | 'hangs'

beforeEach(() => {
  const dns = process.getBuiltinModule('node:dns').promises
  const unknown = Object.assign(new Error('ENOTFOUND'), { code: 'ENOTFOUND' })
  for (const call of ['lookupService', 'reverse'] as const) vi.spyOn(dns, call).mockRejectedValue(unknown)
})
afterEach(() => vi.restoreAllMocks())

function setUp(hosts: string[], answers: Record<string, Answer>) {
  const world = new InMemoryRuntime()
  const asked: string[] = []
  const lookUp: LookUp = (name, done) => {
    asked.push(name)
    const answer = answers[name] ?? [name]
    if (answer === 'fails') world.runtime.timers.after(1, () => done(new Error('EAI_AGAIN'), []))
    else if (answer !== 'hangs') done(null, answer)
  }
  let members: MemberHosts | undefined
  const network = { listen: (options: ListenOptions) => void ({ members } = options) } as unknown as Network
  const cache = new DnsCachingNetwork({ ...world.runtime, network, lookUp }, new RecordingLogger())
  cache.listen({ host: '', port: 0, backlog: -1, keepAlive: false }, vi.fn(), vi.fn())
  const configure = (next: string[]): void => {
    cache.followMembers(() => next)
    world.advance(200)
  }
  configure(hosts)
  /** Resolves with the reason for a refusal, or null. */
  const verify = (label: string, address = PEER, areNamesLookedUp = true, host: string | null = null) => {
    const verified = verifyPeerHostname(
      CERTIFICATES.get(label) as X509Certificate,
      { host, address, members },
      { areNamesLookedUp },
    )
    world.advance(200)
    return verified.then(
      () => null,
      (error: Error) => error.message,
    )
  }
  return { asked, cache, configure, verify }
}

test.each(['127.1', '10.0.0.1.', '123456789012', '1::2::3'])(
  'the host %s, which is no standard address, does not end the check',
  async (host) => {
    const { verify } = setUp([ZK1], { [ZK1]: [PEER] })
    expect(await verify('zk1', PEER, true, host)).toBeNull()
    expect(await verify('zk2', PEER, true, host)).toMatch(BLAMED)
  },
)

test("only a certificate for a configured member whose last good lookup gave the peer's address passes", async () => {
  const ANSWERS: Answer[] = [[PEER], [OTHER], [OTHER, PEER], 'fails', 'hangs']
  const histories = ANSWERS.flatMap((first) => ANSWERS.map((second) => [first, second] as const))
  let passCount = 0
  for (const [label, names] of Object.entries(NAMES))
    for (const [first, second] of histories)
      for (const hosts of [[ZK1, ZK2], [ZK2], [PEER]]) {
        // Server 1 is a member at first, and may then be removed or listed by its address. Server 2 is always elsewhere.
        const answers = { [ZK1]: first, [ZK2]: [OTHER] }
        const { configure, verify } = setUp([ZK1, ZK2], answers)
        answers[ZK1] = second
        configure(hosts)
        // A name with a hanging lookup is not asked again.
        const lastGood = first === 'hangs' ? undefined : [first, second].findLast((answer) => typeof answer !== 'string')
        const isCandidate = names.includes(ZK1) && hosts.includes(ZK1)
        const hasFailed = first === 'hangs' || typeof second === 'string'
        const what = JSON.stringify({ label, first, second, hosts })
        const refusal = await verify(label)
        if (isCandidate && lastGood?.includes(PEER)) {
          expect(refusal, what).toBeNull()
          passCount++
        } else expect(refusal, what).toMatch(isCandidate && hasFailed ? `the lookup of ${ZK1} failed` : BLAMED)
        expect(await verify(label, PEER, false), what).toMatch(BLAMED)
      }
  expect(passCount).toBe(3 * 12)
})

test.each([
  ['an IPv6 address', ZK1, '2001:db8::1', '2001:db8::1'],
  ['an IPv4-mapped address', ZK1, `::ffff:${PEER}`, PEER],
  ['a name in capitals', ZK1.toUpperCase(), PEER, PEER],
  ['a name with a final dot', `${ZK1}.`, PEER, PEER],
])('a member with %s passes without DNS', async (_what, host, answer, address) => {
  const answers: Record<string, Answer> = { [host]: [answer] }
  const { verify } = setUp([host], answers)
  answers[host] = 'fails'
  expect(await verify('zk1', address)).toBeNull()
  expect(await verify('zk1', OTHER)).toContain(
    `the lookup of ${host} failed (EAI_AGAIN), and its last known address is ${answer}`,
  )
})

test('a member that was dialled at an address that it announced passes without DNS', async () => {
  const answers: Record<string, Answer> = { [ZK1]: [PEER] }
  const { verify } = setUp([ZK1], answers)
  answers[ZK1] = 'hangs'
  expect(await verify('zk1', PEER, true, PEER)).toBeNull()
})

test('an added member is looked up at once, even if other names have filled the cache', async () => {
  const answers: Record<string, Answer> = { [ZK1]: [OTHER], [ZK2]: [PEER] }
  const { cache, configure, verify } = setUp([ZK1], answers)
  for (let i = 0; i < 1100; i++) cache.learn(`announced-${i}.test`)
  configure([ZK1, ZK2])
  answers[ZK2] = 'fails'
  expect(await verify('zk2')).toBeNull()
})

test('a name that did not resolve at first is looked up again when another member connects', async () => {
  const answers: Record<string, Answer> = { [ZK1]: 'fails', [ZK2]: [OTHER] }
  const { cache, verify } = setUp([ZK1, ZK2], answers)
  answers[ZK1] = [PEER]
  cache.learn(ZK2)
  answers[ZK1] = 'fails'
  expect(await verify('zk1')).toBeNull()
})

test('while DNS hangs, any number of handshakes adds one lookup for each name', async () => {
  const answers: Record<string, Answer> = { [ZK1]: [PEER], [ZK2]: [OTHER] }
  const { asked, verify } = setUp([ZK1, ZK2], answers)
  Object.assign(answers, { [ZK1]: 'hangs', [ZK2]: 'hangs' })
  asked.length = 0
  for (let i = 0; i < 20; i++) expect(await verify('wildcard')).toBeNull()
  expect(asked).toEqual([ZK1, ZK2])
  expect(process.getBuiltinModule('node:dns').promises.lookupService).not.toHaveBeenCalled()
})

test("members' names that hang leave the resolver's threads to the others", async () => {
  const domain = ZK1.slice(ZK1.indexOf('.'))
  const absent = [4, 5, 6, 7].map((id) => `zk${id}${domain}`)
  const answers: Record<string, Answer> = {
    ...Object.fromEntries(absent.map((name) => [name, 'hangs'])),
    [ZK1]: [PEER],
    [ZK2]: [OTHER],
  }
  const { asked, cache, verify } = setUp([ZK1, ...absent, ZK2], answers)
  const hanging = () => asked.filter((name) => absent.includes(name))
  expect(hanging()).toHaveLength(1)
  cache.learn(ZK1)
  expect(await verify('wildcard')).toBeNull()
  expect(await verify('zk2', OTHER)).toBeNull()
  expect(hanging()).toHaveLength(1)
})

test('a name that fails does not keep later ones from being looked up in advance', async () => {
  const answers: Record<string, Answer> = { [ZK1]: 'fails', [ZK2]: [PEER] }
  const { verify } = setUp([ZK1, ZK2], answers)
  answers[ZK2] = 'fails'
  expect(await verify('zk2')).toBeNull()
})
