// Members of release 0.6.0 read these votes and ACKEPOCHs. The tests state that release's rules as flags, and try every combination.

import { expect, test } from 'vitest'
import {
  ackEpochFieldsOf,
  type DiskStatus,
  diskTrustOf,
  knowsOfLostData,
  mayHaveForgottenAcks,
  mayLead,
  mayServeReadOnly,
  updatedDiskTrust,
  votedZxidAndEpoch,
} from '../../src/election/disk-status.ts'

function combinations<Name extends string>(...names: Name[]) {
  return Array.from(
    { length: 2 ** names.length },
    (_, bits) => Object.fromEntries(names.map((name, at) => [name, (bits >> at) % 2 === 1])) as Record<Name, boolean>,
  )
}

const CLAIM = { epoch: 3, zxid: 9, isExact: true }
const LOSS = { kind: 'incomplete', lastZxid: 7, missingZxid: 9, isExact: true, cause: 'a deleted log' } as const

const DISKS = combinations('isTrusted', 'isEmptied', 'hasLoss', 'isForeign', 'hasServedAlone')
  .filter(({ isForeign, hasServedAlone }) => isForeign || !hasServedAlone)
  .map((flags) => {
    const trust = diskTrustOf(flags.isTrusted, flags.isEmptied)
    const kind = flags.hasServedAlone ? 'standalone' : flags.isForeign ? 'foreign' : 'whole'
    const disk: DiskStatus = flags.hasLoss ? { ...LOSS, trust, claim: flags.isForeign ? null : CLAIM } : { kind, trust }
    return { ...flags, disk }
  })

test.each(DISKS)(
  'a $disk.kind and $disk.standing disk votes and leads as in 0.6.0 (%#)',
  ({ disk, isTrusted, isEmptied, hasLoss, isForeign }) => {
    expect(votedZxidAndEpoch(disk, { lastZxid: 7, currentEpoch: 3 })).toEqual({
      lastZxid: !isTrusted ? -1 : hasLoss ? -2 : 7,
      currentEpoch: hasLoss ? 0 : 3,
    })
    expect(mayLead(disk)).toBe(!hasLoss)
    expect(mayServeReadOnly(disk)).toBe(isTrusted && !isEmptied && !hasLoss)
    expect(knowsOfLostData(disk)).toBe(isEmptied || hasLoss)
    expect(mayHaveForgottenAcks(disk)).toBe(isForeign)
    expect(updatedDiskTrust(disk.trust, !isTrusted)).toBe(diskTrustOf(!isTrusted, isEmptied))
  },
)

test.each(DISKS)(
  'a $disk.kind and $disk.standing disk sends ACKEPOCH as in 0.6.0 (%#)',
  ({ disk, isTrusted, hasLoss, isForeign }) => {
    for (const at of combinations(
      'supportsWinner',
      'hasHeardAllVoters',
      'isRepeated',
      'comparesHistories',
      'mayKeepOtherRoot',
      'wantsReplacement',
      'hasZxid',
      'hasEpoch',
    )) {
      const lastZxid = at.hasZxid ? 7 : 0
      const currentEpoch = at.hasEpoch ? 3 : 0
      const epoch = at.isRepeated ? -1 : currentEpoch
      const asksForSnapshot = !hasLoss && lastZxid === 0 && !isForeign && at.mayKeepOtherRoot
      const zxid = asksForSnapshot ? -2 : hasLoss || at.wantsReplacement ? -3 : lastZxid
      const isCounted = isTrusted && at.supportsWinner && (!isForeign || at.comparesHistories || at.hasHeardAllVoters)

      expect(ackEpochFieldsOf(disk, { ...at, lastZxid, currentEpoch }), JSON.stringify(at)).toEqual({
        lastZxid: isCounted ? zxid : -1,
        currentEpoch: !hasLoss || epoch === -1 ? epoch : 0,
        isFromElsewhere: isForeign || hasLoss || (asksForSnapshot && currentEpoch === 0),
        claim: hasLoss && !isForeign ? CLAIM : undefined,
      })
    }
  },
)
