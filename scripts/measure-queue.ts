// Measures the figures of the queue in docs/using/recipes.md.

import { loadavg } from 'node:os'
import { connect } from '@tskeeper/client'
import { FifoQueue } from '@tskeeper/recipes'
import { readCommandLine } from '../packages/bench/src/command-line.ts'
import { ProcessEnsemble } from '../tests/support/process-ensemble.ts'

const USAGE = `usage: bench:queue

Starts three servers that sync their logs, and measures a queue with jobs of 100 bytes at several backlogs. There are no options.`

const BACKLOGS = [100, 1_000, 10_000]
const MEASURE_MS = 5_000
const JOB = new Uint8Array(100)

readCommandLine(USAGE, {}, () => undefined)
await using ensemble = await ProcessEnsemble.start([{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }])
await using zk = await connect(ensemble.clientPorts.map((port) => `127.0.0.1:${port}`).join(','))

/** Repeats a step, which returns its number of jobs, and returns the jobs per second. `restore` runs in between, and is not timed. */
async function rate(step: () => Promise<number>, restore: () => Promise<unknown>): Promise<number> {
  let [count, spentMs] = [0, 0]
  while (spentMs < MEASURE_MS) {
    const beganMs = performance.now()
    count += await step()
    spentMs += performance.now() - beganMs
    await restore()
  }
  return Math.round((count / spentMs) * 1_000)
}

console.log('| waiting jobs | `put`, 64 at once | `put` with a key, one at a time | `process` |\n|---|---|---|---|')
for (const backlog of BACKLOGS) {
  const queue = new FifoQueue(zk, `/queue-${backlog}`)
  const fill = (length: number) => Promise.all(Array.from({ length }, () => queue.put(JOB)))
  let added: (string | null)[] = []
  const remove = () => Promise.all(added.map((path) => zk.delete(path ?? '')))
  await fill(backlog)
  const plain = await rate(async () => (added = await fill(64)).length, remove)
  const keyed = await rate(async () => (added = [await queue.put(JOB, { deduplicationKey: 'key' })]).length, remove)
  let done = 0
  const process = async (): Promise<number> => {
    const stop = new AbortController()
    done = 0
    await queue.process(() => ++done === 20 && stop.abort(), { concurrency: 8, signal: stop.signal })
    return done
  }
  const figures = [backlog, plain, keyed, await rate(process, () => fill(done))]
  console.log(`| ${figures.map((figure) => figure.toLocaleString('en')).join(' | ')} |`)
}
console.log(`load average: ${loadavg()[0]}`)
