// Operates a queue with a very large backlog through a failover, and measures what each step costs the other clients.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { connect } from '@tskeeper/client'
import { messageOf } from '@tskeeper/protocol/basics'
import { FifoQueue, textCodec } from '@tskeeper/recipes'
import type { MeasuredEnsemble } from '../compare/measured-ensemble.ts'
import { CheckedQueue, TIMEOUT_MS, until } from './checked-queue.ts'
import { ClientProcess } from './client-process.ts'

const COMMAND = fileURLToPath(new URL('../../../../dist/bundle/main.js', import.meta.url))
const QUEUE_NAME = 'million'
const QUEUE_PATH = '/million'
const PROBE_PATH = '/probe'
const WORKERS = 3
/** Slow jobs keep the backlog near its size until the last step. */
const HANDLER_MS = 200
/** More than a worker can have claimed or left unreported before a step, so some of them prove a new claim. */
const PROOF_JOBS = 60

export const MILLION_HEADS: readonly string[] = [
  'step',
  'ms',
  'longest read, ms',
  'longest write, ms',
  'largest worker, MB',
  'largest member, MB',
]

/** Returns a table row for each step. A step that fails shows its error and sets the exit code, and the others still run. */
export async function measureMillion(ensemble: MeasuredEnsemble, jobCount: number): Promise<string[][]> {
  await using stack = new AsyncDisposableStack()
  const { address } = ensemble
  const checked = await CheckedQueue.open(stack, { address, name: QUEUE_NAME, bullmq: null }, WORKERS)
  const zk = stack.use(await connect(address))
  const queue = new FifoQueue(zk, QUEUE_PATH, { codec: textCodec })
  await zk.put(PROBE_PATH, 'x')
  const writer = stack.use(await ClientProcess.start('probe', address, PROBE_PATH, 'write'))
  // Each member has a reader, because a member that builds an index stalls only its own clients' reads.
  const readers = new Map<(typeof ensemble.members)[number], ClientProcess<'probe'>>()
  for (const member of ensemble.members)
    readers.set(member, stack.use(await ClientProcess.start('probe', member.address, PROBE_PATH, 'read')))

  const rows: string[][] = []
  const step = async (title: string, action: () => Promise<unknown>): Promise<void> => {
    const beganMs = performance.now()
    const outcome = await action().then(
      () => largest([performance.now() - beganMs]),
      (error: unknown) => {
        process.exitCode = 1
        return `failed: ${messageOf(error).replaceAll(/\s+/g, ' ')}`
      },
    )
    const figures = await Promise.all([
      largest([...readers.values()].map((reader) => reader.call('takeLongestStallMs'))),
      largest([writer.call('takeLongestStallMs')]),
      largest(checked.workers.map((worker) => worker.call('residentMb'))),
      largest([...readers.keys()].map((member) => member.residentMb())),
    ])
    rows.push([title, outcome, ...figures])
    console.error(rows.at(-1)?.join(' | '))
  }
  const untilAllWork = () => checked.untilProgress((counts) => counts.every((count) => count >= PROOF_JOBS))
  const deadline = { deadlineMs: TIMEOUT_MS }

  let id = ''
  let payload = ''
  await step(`put ${jobCount.toLocaleString('en')} jobs`, async () => {
    ;[id, payload] = (await checked.fillTo(jobCount)) ?? [id, payload]
  })
  await step(`start ${WORKERS} workers, until each has begun ${PROOF_JOBS} jobs`, () =>
    Promise.all([untilAllWork(), checked.startWorkers(HANDLER_MS)]),
  )
  const leader = await ensemble.leader()
  await readers.get(leader)?.[Symbol.asyncDispose]()
  readers.delete(leader)
  await step(`kill the leader, until each has begun ${PROOF_JOBS} more`, () => leader.kill().then(untilAllWork))
  await step('`job`, with the id of the last job', async () => {
    const job = await queue.job(id, deadline)
    assert.deepEqual([job?.state, job?.decode()], ['waiting', payload])
  })
  await step('`cancel`, with that id', async () => assert.equal(await queue.cancel(id, deadline), true))
  await step('`tskeeper queue`', async () => assert.match(await runQueueCommand(address), /^waiting +[1-9]/m))
  await step('`tskeeper queue --pause`', async () => assert.match(await runQueueCommand(address, '--pause'), /is paused/))
  await step('`jobCounts`, until no job runs', () =>
    until('no job runs', async () => (await queue.jobCounts(deadline)).running === 0),
  )
  let deletedCount = 0
  await step('`tskeeper queue --empty --yes`', async () => {
    deletedCount = Number.parseInt(await runQueueCommand(address, '--empty', '--yes'), 10)
    assert.ok(deletedCount > 0, 'the pause has left no job to delete')
    assert.equal(await queue.size(deadline), 0)
  })
  await step('stop the workers, and check that each job ran once or was deleted', async () => {
    await checked.stopWorkers()
    checked.ledger.checkComplete(deletedCount + 1)
  })
  return rows
}

async function largest(values: readonly (number | Promise<number>)[]): Promise<string> {
  return Math.round(Math.max(...(await Array.fromAsync(values)))).toLocaleString('en')
}

async function runQueueCommand(address: string, ...options: string[]): Promise<string> {
  const words = [COMMAND, 'queue', QUEUE_PATH, '--server', address, ...options]
  return (await promisify(execFile)(process.execPath, words, { timeout: TIMEOUT_MS })).stdout
}
