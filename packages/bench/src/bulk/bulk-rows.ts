// The rows of `npm run bench -- bulk`.

import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect, type TransactionOperation } from '@tskeeper/client'
import { programOf } from '@tskeeper/harness/server-setup'
import { FifoQueue } from '@tskeeper/recipes'
import { TIMEOUT_MS } from '../queue/checked-queue.ts'
import { ClientProcess } from '../queue/client-process.ts'
import type { ClientSetup } from '../queue/queue-client.ts'

const PAYLOAD = 'x'.repeat(100)
/** The nodes of one directory in the tree, and the puts that are sent at once. */
const BATCH = 1_000

export interface RowContext extends ClientSetup {
  /** Ends the row's clients. */
  readonly stack: AsyncDisposableStack
  readonly scratch: string
  readonly nodeCount: number
  readonly durationMs: number
}

export interface Workload {
  /** Runs before each run, and is not measured. */
  prepare?(): Promise<void>
  /** Returns the number of steps or nodes. */
  run(): Promise<number>
}

export interface Row {
  readonly title: string
  /** A command is a new process each time, so only rows with a lasting client have a run that does not count. */
  readonly warmUps: number
  start(context: RowContext): Promise<Workload>
}

export const ROWS: Readonly<Record<string, Row>> = {
  counter: { title: '64 concurrent adds to a counter', warmUps: 1, start: (context) => contend(context, 'counter') },
  semaphore: { title: '64 takers of a semaphore with 8 permits', warmUps: 1, start: (context) => contend(context, 'semaphore') },
  export: { title: '`export`', warmUps: 0, start: exportTree },
  cp: { title: '`cp -r`', warmUps: 0, start: copyTree },
  empty: { title: '`queue --empty`', warmUps: 0, start: emptyQueue },
}

async function contend({ stack, address, checkout, durationMs }: RowContext, recipe: 'counter' | 'semaphore'): Promise<Workload> {
  const client = stack.use(await ClientProcess.start('contender', { address, checkout }))
  return { run: () => client.call('repeat', recipe, durationMs) }
}

async function exportTree(context: RowContext): Promise<Workload> {
  await createTree(context)
  const file = join(context.scratch, 'export')
  return {
    // The command would compare the tree with an earlier export.
    prepare: async () => rmSync(file, { force: true }),
    run: () => runCommand(context, ['export', '/tree', file], `Exported ${context.nodeCount} nodes`),
  }
}

async function copyTree(context: RowContext): Promise<Workload> {
  await createTree(context)
  let copyCount = 0
  const words = (): string[] => ['shell', 'cp', '-r', '/tree', `/copy-${copyCount++}`]
  return { run: () => runCommand(context, words(), `Copied ${context.nodeCount} nodes`) }
}

async function emptyQueue(context: RowContext): Promise<Workload> {
  const { stack, address, nodeCount } = context
  const queue = new FifoQueue(stack.use(await connect(address)), '/queue')
  // A queue in use has running jobs. Without any, the servers would remove the directory of claims, and no claim would need a check.
  await queue.put(PAYLOAD)
  await queue.take()
  return {
    async prepare() {
      for (let left = nodeCount; left > 0; left -= BATCH)
        await Promise.all(Array.from({ length: Math.min(left, BATCH) }, () => queue.put(PAYLOAD)))
    },
    run: () => runCommand(context, ['queue', queue.path, '--empty', '--yes'], `${nodeCount} jobs cancelled`),
  }
}

/** Creates `/tree`, which has `nodeCount` nodes with its root. */
async function createTree({ address, nodeCount }: RowContext): Promise<void> {
  await using zk = await connect(address)
  await zk.create('/tree')
  for (let first = 1; first < nodeCount; first += BATCH) {
    const directory = `/tree/from-${first}`
    const createOf = (_: unknown, index: number): TransactionOperation => ({
      type: 'create',
      path: index === 0 ? directory : `${directory}/node-${index}`,
      data: PAYLOAD,
    })
    await zk.multi(Array.from({ length: Math.min(nodeCount - first, BATCH) }, createOf))
  }
}

/** Throws unless the command prints the line `expected`. */
async function runCommand({ address, checkout, nodeCount }: RowContext, words: string[], expected: string): Promise<number> {
  const options = { env: { ...process.env, TSKEEPER_SERVER: address }, timeout: TIMEOUT_MS }
  const { stdout } = await promisify(execFile)(process.execPath, [programOf(checkout), ...words], options)
  if (!stdout.split('\n').includes(expected)) throw new Error(`${words.join(' ')} has not printed "${expected}", but: ${stdout}`)
  return nodeCount
}
