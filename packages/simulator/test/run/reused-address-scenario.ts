// Scenarios in which a member goes down, the neighbour's member with its id gets its address, and server 2 restarts while the name is
// stale.

import { CLIENT_WARM_UP_MS, enableOutageOracles, LASTING_FAULT_TIMING } from '../../src/scenario/outage-features.ts'
import type { Scenario } from '../../src/scenario/scenario.ts'
import { ScenarioDraft } from '../../src/scenario/scenario-draft.ts'

export interface ReusedAddressCase {
  /** The role of the member that gets the address. */
  readonly role: 'leader' | 'follower'
  /** The ensemble with the higher epoch. */
  readonly ahead: 'main' | 'neighbour'
  /** Both ensembles allow reconfiguration, and the neighbour's list is newer. */
  readonly isReconfigEnabled?: boolean
  readonly hasSameNames?: boolean
  /** Clients hold sessions through the stale name. */
  readonly hasHolders?: boolean
}

export function reusedAddressScenario(seed: number, plan: ReusedAddressCase): Scenario {
  const { role, ahead, isReconfigEnabled = false, hasSameNames = false, hasHolders = false } = plan
  const d = new ScenarioDraft(seed)
  enableOutageOracles(d)
  d.scenario.neighbour = { hasSameNames, isReconfigEnabled, areFreeAddressesSilent: false, areEnsemblesNamed: false }
  Object.assign(d.scenario, { isReconfigEnabled, judgedMs: 10_000 }, !hasHolders && { holders: [] })
  for (const [index, id] of [1, 2, 1, 2, 1, 2].entries()) {
    const when = { atMs: 500 + 300 * index, durationMs: 0 }
    d.add(
      ahead === 'main'
        ? { ...when, kind: 'move-leader', server: id, to: id }
        : { ...when, kind: 'elect-neighbour', neighbour: id },
    )
  }
  if (isReconfigEnabled) d.add({ kind: 'reconfigure-neighbour', atMs: 2500, durationMs: 0, neighbour: 1 })
  // A stranger with a higher id calls back by name, and with the same names that leads it to its own ensemble.
  const id = hasSameNames ? 1 : 3
  const atMs = CLIENT_WARM_UP_MS
  d.add(
    { ...LASTING_FAULT_TIMING, atMs, kind: 'relocate', server: id, address: 'unused', isNameGone: false },
    { atMs: atMs + 500, durationMs: 20, kind: 'relocate-neighbour', neighbour: id, address: 'foreign', isNameGone: false },
    { atMs: atMs + 600, durationMs: 1500, kind: 'elect-neighbour', neighbour: role === 'leader' ? id : 2 },
    { atMs: atMs + 2500, durationMs: 3000, kind: 'stop', server: 2 },
  )
  d.clients.push([])
  return d.finish()
}
