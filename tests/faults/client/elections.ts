// Twenty candidates compete for leadership for a given number of terms, while connections break and sessions expire. The guarded
// resource never accepts two leaders, terms start in queue order, and no node is leaked.

import type { ZooKeeper } from '@tskeeper/client'
import type { SeededRandom } from '@tskeeper/protocol/basics'
import { LeaderLatch } from '@tskeeper/recipes'
import type { ServerTarget } from '../../support/server-process.ts'
import { Contention } from './contention.ts'
import { check, progressing } from './findings.ts'
import { GuardedResource } from './guarded-resource.ts'
import { stopHolder } from './stop-holder.ts'

const CANDIDATES = 20
/** A leaked node blocks all candidates until its session ends, so a long time without progress reveals it. */
const STUCK_MS = 30_000
const PATH = '/contended/leader'
const TERMS_PER_FAULT = 4

export interface ElectionsOptions {
  readonly target: ServerTarget
  readonly terms: number
  readonly random: SeededRandom
}

export async function runElections({ target, terms, random }: ElectionsOptions): Promise<string> {
  await using contention = await Contention.start(target, random, CANDIDATES)
  const resource = new GuardedResource()
  const counts = { terms: 0, lost: 0 }
  let lastToken = 0n

  /** One candidacy, up to the end of its term. */
  async function leadOnce(zk: ZooKeeper, latch: LeaderLatch): Promise<void> {
    const { fencingToken, signal } = await latch.whenLeading()
    counts.terms += 1
    check(fencingToken > lastToken || signal.aborted, `the term ${fencingToken} began after ${lastToken}`)
    if (fencingToken > lastToken) lastToken = fencingToken
    await resource.visit(fencingToken, signal, async () => {
      if (counts.terms % TERMS_PER_FAULT === 0) await contention.misbehave(zk)
      await contention.sure.exists('/')
    })
    if (signal.aborted) counts.lost += 1
  }

  /** Whether the stopped leader's process runs again. Until then the others must continue as candidates. */
  let hasStopped = false
  const contending = contention.clients.map(async (zk, index) => {
    while (counts.terms < terms || !hasStopped) {
      await using latch = new LeaderLatch(zk, PATH, { id: `candidate-${index}` })
      await leadOnce(zk, latch)
    }
  })
  const stopping = stopHolder(contention.address, PATH, 'latch', () => counts.terms).finally(() => {
    hasStopped = true
  })
  await progressing(Promise.all([stopping, ...contending]), () => counts.terms, STUCK_MS, 'terms')
  await contention.checkNoOrphan(PATH)
  const { accepted, refused, overtaken } = resource
  return `${counts.terms} terms of ${CANDIDATES} candidates, ${counts.lost} of them lost; ${accepted} writes accepted, ${refused} refused, ${overtaken} leaders overtaken; ${contention.story}`
}
