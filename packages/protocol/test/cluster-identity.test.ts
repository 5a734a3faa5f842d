import { expect, test } from 'vitest'
import {
  ByteReader,
  ByteWriter,
  readElectionNotification,
  readExtension,
  withClusterIdentity,
  writeElectionNotification,
  writeExtension,
} from '../src/server.ts'

const identity = {
  clusterId: 2 ** 32,
  serverId: 3,
  recipientId: -1,
  servingEpoch: 7,
  isEmpty: true,
  relatedIds: [4, 5],
  marks: [{ zxid: 2 ** 33 + 1, fingerprint: -6 }],
}

test.each([{}, { isLeaderMissed: true }, { isLeaderMissed: true, isFailoverAllowed: true as const }])(
  'an identity follows all other fields of a vote, and a truncated one is ignored (%o)',
  (flags) => {
    const out = new ByteWriter(64)
    writeElectionNotification(out, {
      state: 1,
      leader: 2,
      zxid: 3,
      electionEpoch: 4,
      peerEpoch: 5,
      config: 'version=0',
      ...flags,
    })
    const plain = out.toBytes()
    const signed = withClusterIdentity(plain, identity)
    const vote = readElectionNotification(new ByteReader(plain.subarray(4)))
    expect(new ByteReader(signed).readInt()).toBe(signed.length - 4)
    expect(readElectionNotification(new ByteReader(signed.subarray(4)))).toEqual({ ...vote, identity })
    for (let end = plain.length; end < signed.length; end++)
      expect(readElectionNotification(new ByteReader(signed.subarray(4, end)))).toEqual(vote)
  },
)

test.each([{}, { unloggedEpoch: 1, aclInherit: '/a', historyId: 8 }])(
  'an identity ends the extension of a packet (%o)',
  (fields) => {
    const extension = { readableBytes: 1, lastTransaction: null, hasLeases: true, ...fields, identity }
    const out = new ByteWriter(64)
    writeExtension(out, extension)
    expect(readExtension(new ByteReader(out.toBytes()))).toEqual(extension)
  },
)
