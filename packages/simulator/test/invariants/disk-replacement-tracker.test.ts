import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { expect, test } from 'vitest'
import { type DiskOrigin, DiskReplacementTracker } from '../../src/invariants/disk-replacement-tracker.ts'
import { ZabHistoryMonitor } from '../../src/invariants/replicated-history.ts'

/** A disk with a snapshot of `zxid`, whose server has followed in `epoch`. */
function diskAt(zxid: number, epoch = 1): MemoryDisk {
  const disk = new MemoryDisk()
  disk.makeDirectory('/data/version-2')
  const files = [`snapshot.${zxid.toString(16)}`, 'acceptedEpoch', 'currentEpoch']
  for (const name of files) {
    const path = `/data/version-2/${name}`
    disk.writeFile(path, new TextEncoder().encode(`${epoch}`))
    const file = disk.open(path, 'update')
    file.datasyncNow()
    file.close()
  }
  for (const directory of ['/', '/data', '/data/version-2']) disk.syncDirectory(directory)
  return disk
}

/** Servers `a`, `b` and so on with these disks; 7 is committed. */
function ledgerOf(...disks: readonly MemoryDisk[]): DiskReplacementTracker {
  return ledgerWith(disks, false)
}

function ledgerWith(disks: readonly MemoryDisk[], areMembersChanged: boolean): DiskReplacementTracker {
  const voters = disks.map((_, index) => String.fromCharCode(97 + index))
  const history = new ZabHistoryMonitor()
  history.committed.push(7)
  return new DiskReplacementTracker({
    voters,
    hierarchy: null,
    areMembersChanged,
    diskOf: (server) => disks[voters.indexOf(server)] ?? new MemoryDisk(),
    history,
  })
}

function change(server: string, origin: DiskOrigin, disk = new MemoryDisk()) {
  return { server, origin, disk }
}

test('one of three disks may be replaced even if only one other server has the last write', () => {
  expect(ledgerOf(diskAt(7), diskAt(7), diskAt(5)).isSafe([change('a', 'empty')], [])).toBe(true)
})

test('two of three disks may not be replaced at once, or before the first has been refilled', () => {
  const ledger = ledgerOf(diskAt(7), diskAt(7), diskAt(7))
  expect(ledger.isSafe([change('a', 'empty'), change('b', 'foreign')], [])).toBe(false)
  ledger.replaced(change('a', 'empty'), 7)
  expect(ledger.isSafe([change('b', 'empty')], [])).toBe(false)
  ledger.adopted('a')
  expect(ledger.isSafe([change('b', 'empty')], [])).toBe(true)
})

test('a member may get an old copy of its disk only if all others have the missing data', () => {
  const old = change('a', 'own', diskAt(5))
  expect(ledgerOf(diskAt(7), diskAt(7), diskAt(7)).isSafe([old], [])).toBe(true)
  expect(ledgerOf(diskAt(7), diskAt(7), diskAt(5)).isSafe([old], [])).toBe(false)
})

test('an old copy may not erase an epoch that a quorum has accepted', () => {
  const old = change('a', 'own', diskAt(7, 1))
  expect(ledgerOf(diskAt(7, 2), diskAt(7, 2), diskAt(7, 2)).isSafe([old], [])).toBe(true)
  expect(ledgerOf(diskAt(7, 2), diskAt(7, 2), diskAt(7, 1)).isSafe([old], [])).toBe(false)
})

test('two members may swap their disks', () => {
  const one = diskAt(7)
  const other = diskAt(5)
  expect(ledgerOf(one, other, diskAt(7)).isSafe([change('a', 'own', other), change('b', 'own', one)], [])).toBe(true)
})

test('if a voter may have become an observer, it must not hold the only copy of any data', () => {
  const old = diskAt(5)
  const recent = diskAt(7)
  const swap = [change('a', 'own', recent), change('b', 'own', old)]
  for (const areMembersChanged of [false, true]) {
    const ledger = ledgerWith([old, recent, diskAt(7)], areMembersChanged)
    ledger.replaced(change('c', 'foreign'), 7)
    expect(ledger.isSafe(swap, [])).toBe(!areMembersChanged)
  }
})

test('after one of the two disks with an epoch was replaced, the other may not be replaced', () => {
  const ledger = ledgerOf(diskAt(7, 2), diskAt(7, 2), diskAt(7, 1))
  ledger.replaced({ server: 'a', origin: 'empty', disk: new MemoryDisk() }, 7)
  const mayGoBackTo = (epoch: number) => ledger.isSafe([{ server: 'b', origin: 'own', disk: diskAt(7, epoch) }], [])
  expect([mayGoBackTo(1), mayGoBackTo(2)]).toEqual([false, true])
})
