import { utf8Bytes } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { markRestored } from '../../src/database/stored-restore-mark.ts'
import {
  MemberReplacements,
  mayMembershipPredateReplacement,
  parseReplacement,
  replacedDiskRejection,
} from '../../src/membership/member-replacements.ts'
import { parseMembershipText } from '../../src/membership/membership.ts'
import { makeQuorumVerifier } from '../../src/membership/quorum-verifier.ts'
import { PreparerFixture } from '../txn/preparer-fixture.ts'

const VERSION = 0x200000007

function listWith(third: string, version = VERSION) {
  const text = `server.1=zk1:2888:3888\nserver.2=zk2:2888:3888\nserver.3=${third}\nversion=${version.toString(16)}`
  return makeQuorumVerifier(parseMembershipText(text, false))
}

const at = (...hosts: string[]) => hosts.map((host) => ({ host, port: 3888 }))
const replaced = (zxid: number) => new MemberReplacements(() => ({ formerAddresses: ['zk3:3888'], zxid }))

test('the old machine is refused, and the reason names both addresses', () => {
  expect(replaced(0).whyFormerMachine(3, at('zk3'), at('zk5'), listWith('zk5:2888:3888'))).toMatch(
    /^it is the machine at zk3:3888, which was replaced by zk5:3888\. Stop it/,
  )
})

test.each([
  ['has another address, as behind NAT', at('10.0.0.5'), at('zk5'), VERSION],
  ['announces no address', at(), at('zk5'), VERSION],
  ['is listed at the old address again', at('zk3'), at('zk5', 'zk3'), VERSION],
  ['is not listed yet', at('zk3'), at(), VERSION],
  ['is in a static list', at('zk3'), at('zk5'), 0],
])('a server that %s gets a link', (_, announced, listed, version) => {
  expect(replaced(0).whyFormerMachine(3, announced, listed, listWith('zk5:2888:3888', version))).toBeNull()
})

test('a node cannot exclude a disk that has every change of the list, or that of an observer', () => {
  const list = listWith('zk5:2888:3888')
  expect([
    replaced(VERSION).diskZxidOf(3, list, VERSION),
    replaced(VERSION + 1).diskZxidOf(3, list, VERSION + 5),
    replaced(VERSION).diskZxidOf(3, list, 0x100000009),
    replaced(0x100000009).diskZxidOf(3, listWith('zk5:2888:3888', 0x200000000), VERSION),
    replaced(VERSION).diskZxidOf(3, listWith('zk5:2888:3888:observer'), VERSION),
  ]).toEqual([VERSION, 0, 0, 0, 0])
})

test.each([
  [VERSION - 1, false, true],
  [VERSION, false, false],
  [0, false, false],
  [VERSION - 1, true, false],
])('a disk at zxid %i (from elsewhere: %s) is a former one: %s', (zxid, isFromElsewhere, isFormer) => {
  expect(replacedDiskRejection(3, { zxid, isFromElsewhere }, VERSION) !== null).toBe(isFormer)
})

test('a successor ignores a list with another address for it, until its own has a version', () => {
  const old = listWith('zk3:2888:3888')
  const present = listWith('zk5:2888:3888')
  const own = listWith('zk5:2888:3888', 0)
  const ignores = (list: typeof old, offered: typeof old) =>
    mayMembershipPredateReplacement(3, list.membership, offered.membership)
  expect([ignores(own, old), ignores(own, present), ignores(present, old)]).toEqual([true, false, false])
})

test.each(['', 'null', '{', '{"formerAddresses":"zk3:3888","zxid":1}', '{"formerAddresses":[]}'])(
  'a node with the data %j counts as no replacement',
  (text) => {
    expect(parseReplacement(utf8Bytes(text))).toEqual({ formerAddresses: [], zxid: 0 })
  },
)

test('the record in a backup holds in its own ensemble, but not in a new one', () => {
  const zxids = [0, VERSION].map((backupZxid) => {
    const bench = new PreparerFixture({}, { isAclSkipped: true })
    bench.apply(bench.create('/zookeeper/replaced-3', JSON.stringify({ formerAddresses: [], zxid: VERSION })))
    markRestored(bench.database, { zxid: VERSION + 1, backupZxid, endsSessions: false, skipsEpochs: false })
    return MemberReplacements.inTree(() => bench.database).diskZxidOf(3, listWith('zk5:2888:3888'), VERSION + 1)
  })
  expect(zxids).toEqual([VERSION, 0])
})
