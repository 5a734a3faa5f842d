// A property test of `export --at`, `history`, `why`, `diff` and `revert`: an answer is either correct or marked as incomplete,
// and a revert does what it showed or nothing. TSKEEPER_SEED is the first seed, and TSKEEPER_HISTORIES the number of histories.

import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { CliRunner } from './cli-runner.ts'
import { QueryChecker, type Source } from './query-checker.ts'
import { RandomHistory } from './random-history.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const HISTORY_COUNT = Number(process.env['TSKEEPER_HISTORIES'] ?? 6)
const ROUND_COUNT = 3
const INCIDENTS_PER_ROUND = 3
/** A member's directory counts as up to date for this long after its last heartbeat. */
const QUIET_MS = 3000

/** In this seed's history a restore resets the counter of a queue, in a directory that has kept the older logs. */
const RARE_SEED = 39636242
/** In this one, `revert` reads the directory of a member that stopped before a restore. */
const MISSED_RESTORE_SEED = 26
/** In this one, a member begins to serve after `revert` has raised a sequence counter. */
const RAISED_COUNTER_SEED = 167937914

const seeds = [
  ...Array.from({ length: HISTORY_COUNT }, (_, index) => FIRST_SEED + index),
  RARE_SEED,
  MISSED_RESTORE_SEED,
  RAISED_COUNTER_SEED,
]
let dueCount = 0

afterAll(() => expect(dueCount, 'at least one query must have required an exact answer').toBeGreaterThan(0))

test.each(seeds)('with seed %i, every member answers history queries correctly, and revert restores the past state', checkHistory)

test('the histories find a planted bug: revert does not warn that a sequence number can repeat', async () => {
  const bug = vi.spyOn(FakeEnvironment.prototype, 'error').mockImplementation(function (this: FakeEnvironment, text) {
    if (!text.includes('numbers may repeat')) this.stderr += text
  })
  onTestFinished(() => bug.mockRestore())
  await expect(checkHistory(MISSED_RESTORE_SEED)).rejects.toThrow('the next number in /app/queue')
})

async function checkHistory(seed: number): Promise<void> {
  const incidents = new RandomHistory(seed)
  const operator = new CliRunner(incidents)
  try {
    await operator.openPorts()
    await incidents.begin()
    for (let round = 1; round <= ROUND_COUNT; round++) {
      for (let i = 0; i < INCIDENTS_PER_ROUND; i++) await incidents.play()
      await incidents.pass(QUIET_MS)
      operator.copyDisks()
      const { nodes } = incidents.servers
      if (incidents.random.below(3) > 0) operator.damage(incidents.pick(nodes))
      const directories = nodes.map((node) => ({ nodes: [node], words: ['--data', operator.directoryOf(node)] }))
      const servers = [[incidents.pick(incidents.serving)], incidents.serving].map((asked) => ({
        nodes: asked,
        words: ['--admin', asked.map((node) => operator.adminOf(node)).join()],
      }))
      const inquiryOf = (source: Source): QueryChecker => new QueryChecker(incidents, operator, source)
      for (const source of [...directories, ...servers]) {
        const inquiry = inquiryOf(source)
        await inquiry.tree()
        if (!source.nodes.some((node) => operator.cutShort.has(node))) {
          await inquiry.history()
          await inquiry.why()
        }
        await inquiry.diff()
        dueCount += inquiry.dueCount
      }
      // Run `revert` last. Virtual time passes while a command waits for HTTP, so the run is not deterministic after that.
      await inquiryOf(incidents.pick(round < ROUND_COUNT ? directories : [...directories, ...servers])).revert()
    }
  } catch (error) {
    if (error instanceof Error) error.message += `\n\n${incidents.transcript.join('\n')}\n\n${incidents.lastCommand}`
    throw error
  } finally {
    operator.close()
  }
}
