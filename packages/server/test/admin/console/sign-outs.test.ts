import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { SIGN_OUTS_FILE, SignOuts } from '../../../src/admin/console/sign-outs.ts'

const HOUR_MS = 3_600_000

function prepare(): { readonly disk: MemoryDisk; readonly clock: ManualClock; readonly open: () => SignOuts } {
  const disk = new MemoryDisk()
  const clock = new ManualClock()
  disk.scheduleSync = queueMicrotask
  disk.makeDirectory('/data')
  clock.advance(HOUR_MS)
  return { disk, clock, open: () => new SignOuts('/data', { disk, clock }) }
}

test('concurrent sign-outs survive a restart, and are dropped long after their cookies have expired', async () => {
  const { clock, open } = prepare()
  const signOuts = open()
  await Promise.all(['a', 'b'].map((id) => signOuts.add(id)))
  const ended = (): Promise<boolean[]> => Promise.all(['a', 'b', 'c'].map((id) => open().has(id, clock.nowMs())))
  expect(await ended()).toEqual([true, true, false])
  clock.advance(25 * HOUR_MS)
  await signOuts.add('c')
  expect(await ended()).toEqual([false, false, true])
})

test('a sign-out that a thousand later ones have displaced still holds', async () => {
  const { clock, open } = prepare()
  const signOuts = open()
  const writtenMs = clock.nowMs()
  for (let i = 0; i <= 1000; i++) await signOuts.add(`id${i}`)
  clock.advance(1)
  expect([await open().has('id0', writtenMs), await open().has('new', clock.nowMs())]).toEqual([true, false])
})

test.each(['', '{}', 'null', '{"completeSinceMs":0,"entries":[null]}'])(
  'the corrupt file %j revokes all earlier tokens',
  async (text) => {
    const { disk, clock, open } = prepare()
    disk.writeFile(`/data/${SIGN_OUTS_FILE}`, Buffer.from(text))
    const signOuts = open()
    expect([await signOuts.has('old', clock.nowMs() - 1), await signOuts.has('new', clock.nowMs())]).toEqual([true, false])
  },
)
