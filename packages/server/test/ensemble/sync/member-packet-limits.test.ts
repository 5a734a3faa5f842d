import { makeQuorumVerifier, parseMembershipText, type QuorumVerifier } from '@tskeeper/core'
import { ByteWriter, QuorumPacketSpan } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { writeLearnerInfo } from '../../../src/ensemble/link/learner-packets.ts'
import { MemberPacketLimits, packetLimitAdvice } from '../../../src/ensemble/sync/member-packet-limits.ts'

const OWN = 4000
const SILENT = 3000

class Link {
  isOpen = true
  readonly name = '/127.0.0.1:40000'
}

function limits(): MemberPacketLimits {
  return new MemberPacketLimits({ juteMaxBuffer: OWN / 2, juteMaxBufferExtraSize: OWN / 2, silentReadableBytes: SILENT })
}

/** The payload of a learner's first packet. With a null limit it looks like that of an Apache server. */
function introduction(serverId: number, readableBytes: number | null): Uint8Array {
  const out = new ByteWriter()
  writeLearnerInfo(out, false, 0, serverId, 0, readableBytes ?? 0, {})
  const span = new QuorumPacketSpan()
  expect(span.scan(out.view, 0, out.position, 1000)).toBe(0)
  return out.bytes.slice(span.dataStart, span.dataStart + (readableBytes === null ? 20 : span.dataLength))
}

/** Ids above 3 are observers. */
function members(...ids: number[]): { committed: QuorumVerifier; lastSeen: QuorumVerifier } {
  const lines = ids.map((id) => `server.${id}=h${id}:2888:3888:${id > 3 ? 'observer' : 'participant'}`)
  const verifier = makeQuorumVerifier(parseMembershipText(lines.join('\n'), false))
  return { committed: verifier, lastSeen: verifier }
}

test('the smallest limit of all members applies, including the limit of this server', () => {
  const known = limits()
  expect(known.smallest(members(1, 2, 3))).toMatchObject({ bytes: OWN, owner: 'this server' })
  known.greeted(new Link(), introduction(1, 5000), false)
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(OWN)
  const link = new Link()
  known.greeted(link, introduction(2, 2000), false)
  expect(known.smallest(members(1, 2, 3))).toMatchObject({ bytes: 2000, owner: 'server 2' })
  expect(known.of(link).bytes).toBe(2000)
})

test('the limit of a disconnected voter still applies until the voter reconnects with a new limit or is removed', () => {
  const known = limits()
  const link = new Link()
  known.greeted(link, introduction(2, 2000), false)
  link.isOpen = false
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(2000)
  expect(known.smallest(members(1, 3)).bytes).toBe(OWN)
  known.greeted(new Link(), introduction(2, OWN), false)
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(OWN)
})

test('the limit of an observer applies only while the observer is connected and in the configuration', () => {
  const known = limits()
  const link = new Link()
  known.greeted(link, introduction(4, 2000), true)
  expect(known.smallest(members(1, 2, 3, 4)).bytes).toBe(2000)
  expect(known.smallest(members(1, 2, 3)).bytes).toBe(OWN)
  link.isOpen = false
  expect(known.smallest(members(1, 2, 3, 4)).bytes).toBe(OWN)
})

test('the configured default limit applies to a member that announces no limit, and to a learner without an id', () => {
  const known = limits()
  known.greeted(new Link(), introduction(2, null), false)
  expect(known.smallest(members(1, 2, 3))).toMatchObject({ bytes: SILENT, isAnnounced: false })
  const nameless = new Link()
  known.greeted(nameless, new Uint8Array(0), true)
  expect(known.of(nameless)).toMatchObject({ bytes: SILENT, isAnnounced: false })
})

test('the advice about a guessed limit does not blame jute.maxbuffer', () => {
  const known = limits()
  known.greeted(new Link(), introduction(2, null), false)
  expect(packetLimitAdvice(known.smallest(members(1, 2, 3)))).toMatch(/is a guess.*set jute\.maxbuffer\.others$/)
  known.greeted(new Link(), introduction(2, 2000), false)
  expect(packetLimitAdvice(known.smallest(members(1, 2, 3)))).toBe('Give all servers the same jute.maxbuffer')
})
