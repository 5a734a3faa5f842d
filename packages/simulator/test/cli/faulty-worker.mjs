// A worker whose seeds fail in every way. It uses the compiled package, because plain Node runs it.
import { seedFailureOf, serveSeeds } from '../../src/cli/seed-series.ts'
import { Violation } from '../../src/invariants/violation.ts'

const FAULTS = {
  2: () => new Violation('agreement', 'two values'),
  4: () => {
    isDirty = true
    throw new Error('machine 4 is off')
  },
  6: () => void Promise.reject(new Error('machine 6 is off')),
  8: () => process.exit(3),
  10: () => process.kill(process.pid, 'SIGKILL'),
  12: () => new Promise(() => {}),
  14: () => new Violation('agreement', 'two other values'),
}
let isDirty = false

serveSeeds(async (seed) => {
  if (isDirty) throw new Error('the process is used after a crash')
  return { failure: seedFailureOf(seed, (await FAULTS[seed]?.()) ?? null), counts: { seeds: seed } }
})
