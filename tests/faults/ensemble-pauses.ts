// Members pause briefly, as during garbage collection or on a busy host. Followers abandon a silent leader early, so this suite
// checks that such short pauses cause no election.

import { judgeHistory } from '../support/ensemble-history.ts'
import { EnsembleLoad, LOAD_ROOT } from '../support/ensemble-load.ts'
import { ProcessEnsemble } from '../support/process-ensemble.ts'
import { delay, expect, type FaultContext, type FaultSuite } from './suite.ts'

const PAUSE_MS_MAX = 500
/** A pause and the time until the next one take about 1.4 s. */
export const PAUSES = { quick: 5, full: 2600 }

export const ensemblePausesSuite: FaultSuite = {
  name: 'ensemble-pauses',
  cases: [{ name: 'pauses of up to half a second under load cause no election', run: pauseMembers }],
}

async function pauseMembers({ target, random, size, rounds }: FaultContext): Promise<string> {
  await using ensemble = await ProcessEnsemble.start([{ target }, { target }, { target }], {
    config: { tickTime: 2000, syncLimit: 5, initLimit: 10 },
  })
  const leader = await ensemble.whenServing()
  const loadRandom = random.fork('load')
  const load = await EnsembleLoad.start({
    ports: ensemble.clientPorts,
    writers: 3,
    sessionTimeoutMs: 30_000,
    pauseMs: 80,
    random: () => loadRandom.next(),
  })
  const pauses = rounds ?? PAUSES[size]
  let longestMs = 0
  try {
    for (let pause = 0; pause < pauses; pause++) {
      const server = ensemble.process(random.isLikely(0.5) ? leader : random.pick(ensemble.ids))
      const beganMs = performance.now()
      server.signal('SIGSTOP')
      await delay(random.between(50, PAUSE_MS_MAX))
      server.thaw()
      longestMs = Math.max(longestMs, performance.now() - beganMs)
      await delay(random.between(200, 2000))
    }
    await load.untilMore(10)
  } finally {
    await load.stop()
  }
  const answered = load.history.operations.filter(({ outcome }) => outcome === 'done')
  const elections = new Set(answered.map(({ zxid }) => Math.floor(zxid / 2 ** 32))).size - 1
  const figures = `${elections} elections in ${pauses} pauses of up to ${Math.round(longestMs)} ms`
  expect(elections === 0, `${figures}\n${ensemble.logTails(6000)}`)
  const verdict = judgeHistory(load.history, LOAD_ROOT, await ensemble.tree(leader))
  expect(verdict.violations.length === 0, verdict.violations.join('\n'))
  return `${figures}; ${verdict.acknowledged} acknowledged writes, ${verdict.lost} lost`
}
