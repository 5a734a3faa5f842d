// Follows docs/operating/archive.md on real processes, with short intervals of snapshots and purges. All voters and their disks vanish
// twice, and no program is restarted. TSKEEPER_NODES sets the size of the tree.

import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Programs } from '../../compat/applications/programs.ts'
import { Site, VOTERS } from './site.ts'
import { KINDS, LOST_MS_MAX, Workload } from './workload.ts'

const NODE_COUNT = Number(process.env['TSKEEPER_NODES'] ?? 50_000)
const SNAP_COUNT = 30 + Math.ceil(NODE_COUNT / 500)
/** The session timeout of the programs. */
const SESSION_MS = 10_000

/** Follows the drill with at least `outageMs` before the restore, and returns the time of the loss. */
async function drill(site: Site, work: Workload, outageMs: number, options = ''): Promise<number> {
  await site.lose(VOTERS)
  const lostMs = Date.now()
  const since = (startMs: number): string => `${((Date.now() - startMs) / 1000).toFixed(1)} s`
  await site.replaceEnsemble()
  const created = since(lostMs)
  // The programs keep trying the new members meanwhile.
  await sleep(Math.max(lostMs + outageMs - Date.now(), 0))
  const restoreMs = Date.now()
  await site.restore(options)
  const restored = since(restoreMs)
  await work.allSeeRestored()
  await work.allWork(`after-${lostMs}`)
  console.log(
    `${NODE_COUNT} nodes: new ensemble in ${created}, restore in ${restored}, all programs work ${since(restoreMs)} after its start`,
  )
  for (const kind of KINDS)
    expect(
      work.lines(kind, 'saw').map(({ word }) => word),
      kind,
    ).not.toContain('nothing')
  await Promise.all([site.renewArchive(), site.expectClosed()])
  return lostMs
}

test('running programs survive the loss of all voters, with a restore to the end and one to a moment', async () => {
  await using programs = new Programs('SIGKILL')
  const site = await Site.plan(programs, { voters: {}, archive: { snapCount: SNAP_COUNT, 'autopurge.purgeInterval': '1s' } })
  const work = new Workload(site, NODE_COUNT, 1000)
  await site.createEnsemble()
  await site.addArchive()
  await work.start()
  await Promise.all([work.allWork('first'), site.untilPurged()])
  expect(await site.status()).toMatch(/^4 +127\.0\.0\.1 +archive +- +\d+ /m)

  const lostMs = await drill(site, work, SESSION_MS + 1000)
  const writes = await work.writesBetween(0, lostMs)
  const lost = writes.filter(({ isKept }) => !isKept)
  console.log(`Lost ${lost.length} of ${writes.length} acknowledged writes`)
  expect(writes.length).toBeGreaterThan(KINDS.length)
  expect(lost.filter(({ timeMs }) => timeMs < lostMs - LOST_MS_MAX)).toEqual([])

  await work.allWork('second')
  await sleep(2 * LOST_MS_MAX)
  const momentMs = Date.now()
  await Promise.all([sleep(LOST_MS_MAX).then(() => work.allWork('mistake')), site.untilPurged()])
  const lostAgainMs = await drill(site, work, 0, `--at ${new Date(momentMs).toISOString()}`)
  const kept = async (fromMs: number, toMs: number) =>
    new Set((await work.writesBetween(fromMs, toMs)).map(({ isKept }) => isKept))
  expect(await kept(lostMs + LOST_MS_MAX, momentMs - 1)).toEqual(new Set([true]))
  expect(await kept(momentMs + LOST_MS_MAX, lostAgainMs)).toEqual(new Set([false]))
  work.expectOneHolder()
})
