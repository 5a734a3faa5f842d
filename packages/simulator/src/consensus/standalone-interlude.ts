// An operator scales the ensemble down to one standalone server, which takes writes, and later starts all servers as members again, the
// survivor first. Its disk has the only copy of those writes, so no other member may lead.

import { type ConsensusEnsemble, RESTART_DELAY_MS_MAX } from './ensemble.ts'
import { expectCommit, LIVENESS_TIMEOUT_MS } from './healing-phase.ts'
import { QUORUM_PORT, type ScheduleFeature } from './settings.ts'
import { historyContains, type ModelDisk } from './storage-model.ts'

/** With these features, the survivor may be unable to lead, or another voter may lead without it. */
const EXCLUDED: readonly ScheduleFeature[] = ['groups', 'oracle', 'reconfiguration', 'replacement']

export function scaleToOneAndBack(ensemble: ConsensusEnsemble): void {
  const { random, network, servers, settings, ledger, transactions } = ensemble
  const { initLimit, tickTimeMs } = settings.config
  if (ledger.isVoid || EXCLUDED.some((name) => settings.features.has(name))) return
  ensemble.hasStaleVotes = false
  // Let earlier faults finish, whose restarts would change the order of starts.
  ensemble.run(RESTART_DELAY_MS_MAX)
  ensemble.run(LIVENESS_TIMEOUT_MS, () => servers.every(({ diskBusyUntilMs }) => diskBusyUntilMs <= ensemble.world.nowMs))
  for (const server of servers) server.crash()
  // The survivor lacks no transaction and no epoch. Otherwise the logs would diverge, or another member would rightly win.
  const hasAllOf = (one: ModelDisk, other: ModelDisk): boolean =>
    one.currentEpoch >= other.currentEpoch && historyContains(one.last, other.last)
  const complete = servers.filter(
    ({ id, disk }) => settings.members.voters.has(id) && servers.every((other) => hasAllOf(disk, other.disk)),
  )
  if (complete.length === 0) return
  const survivor = random.pick(complete)
  const { disk } = survivor
  ensemble.trace?.(`STANDALONE runs ${survivor.id}`)
  ensemble.reached.add('standalone writes')
  disk.hasServedStandalone = true
  for (let count = random.between(1, 3); count > 0; count--) disk.log.push(transactions.make(disk.last, disk.last.zxid + 1))
  ledger.committed = disk.last
  survivor.start()
  const stopped = servers.filter((server) => server !== survivor)
  const startNext = (): void => stopped.splice(random.below(stopped.length), 1)[0]?.start()
  if (random.isLikely(0.3)) {
    // The first followers pass the survivor over, but are no quorum without it.
    const unblock = network.block(survivor.machine.address, QUORUM_PORT, random.pick(['refused', 'dropped', 'mute'] as const))
    for (let count = settings.members.voters.size >> 1; count > 0; count--) startNext()
    ensemble.run(random.below(10_000))
    unblock()
    ensemble.run(4 * initLimit * tickTimeMs + 20_000)
  }
  while (stopped.length > 0) {
    ensemble.run(random.next() * random.pick([100, 3000, 10_000, 4 * initLimit * tickTimeMs]))
    startNext()
  }
  expectCommit(ensemble, LIVENESS_TIMEOUT_MS)
}
