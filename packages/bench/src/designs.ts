/** `node packages/bench/dist/designs.js`: what two designs of threads for reads cost a write. See ARCHITECTURE.md. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { parentPort, Worker } from 'node:worker_threads'
import { byteAreaOf } from '@tskeeper/core'
import { type ByteReader, ByteWriter, Op } from '@tskeeper/protocol/server'
import { choiceOption, numberOption, readCommandLine, wholeFrom } from './command-line.ts'
import { spreadOf } from './compare/statistics.ts'
import { createRequest, newDatabase, nodePath, setDataRequest, WritePath } from './micro/write-path.ts'

const USAGE = `usage: designs.js [options]

Prepares and applies writes of 100 bytes without sockets and disk. Threads either share the tree, or have one each, like observers: they
then get every transaction, and a write is done when all have applied it. A read runs the same code in both designs.

  --threads N      (4)
  --nodes N        (1000000)
  --design NAME    shared or observers (each in a process of its own)`

const DESIGNS = ['shared', 'observers'] as const
const BATCH_COUNT = 100
const BATCHES = 5000
const LONE_WRITES = 5000
const CHANGED_NODES = 10_000

/** Applies each batch, and answers with the digest of its tree. */
function observe(port: NonNullable<typeof parentPort>): void {
  const database = newDatabase(true)
  port.on('message', (batch: Uint8Array) => {
    const { view } = byteAreaOf(batch)
    for (let at = 0; at < batch.length; at += 4 + view.getInt32(at))
      database.apply(batch, view, at + 4, at + 4 + view.getInt32(at))
    port.postMessage(database.tree.digest.low)
  })
}

async function measure(isShared: boolean, threadCount: number, nodeCount: number): Promise<number[]> {
  const threads = Array.from({ length: threadCount }, () => new Worker(new URL(import.meta.url)))
  const path = new WritePath(newDatabase(true, isShared))
  const batch = new ByteWriter()
  const write = async (op: number, requests: readonly ByteReader[]): Promise<void> => {
    batch.reset()
    for (const request of requests) {
      path.write(op, request)
      if (!isShared) batch.writeBuffer(path.entry.written())
    }
    if (isShared) return
    const bytes = batch.toBytes()
    for (const thread of threads) thread.postMessage(bytes)
    for (const [digest] of await Promise.all(threads.map((thread) => once(thread, 'message'))))
      if (digest !== path.database.tree.digest.low) throw new Error('an observer has another tree')
  }
  await write(Op.create, [createRequest('/app')])
  for (let from = 0; from < nodeCount; from += BATCH_COUNT)
    await write(
      Op.create,
      Array.from({ length: BATCH_COUNT }, (_, index) => createRequest(nodePath(from + index))),
    )
  const residentMb = process.memoryUsage.rss() / 1e6

  const sets = Array.from({ length: Math.min(CHANGED_NODES, nodeCount) }, (_, index) => setDataRequest(nodePath(index)))
  const some = (round: number, count: number): ByteReader[] =>
    Array.from({ length: count }, (_, index) => sets[(round * count + index) % sets.length] as ByteReader)
  const before = process.cpuUsage()
  for (let round = 0; round < BATCHES; round++) await write(Op.setData, some(round, BATCH_COUNT))
  const { user, system } = process.cpuUsage(before)
  const waitsUs: number[] = []
  for (let round = 0; round < LONE_WRITES; round++) {
    const beganMs = performance.now()
    await write(Op.setData, some(round, 1))
    waitsUs.push(1000 * (performance.now() - beganMs))
  }
  await Promise.all(threads.map((thread) => thread.terminate()))
  return [residentMb, (user + system) / (BATCHES * BATCH_COUNT), spreadOf(waitsUs)?.median ?? Number.NaN]
}

async function main(): Promise<void> {
  const text = { type: 'string' } as const
  const { threads, nodes, design } = readCommandLine(
    USAGE,
    { options: { threads: text, nodes: text, design: text, help: { type: 'boolean' } } },
    ({ values }) => ({
      threads: numberOption(values, 'threads', 4, wholeFrom(1)),
      nodes: numberOption(values, 'nodes', 1_000_000, wholeFrom(1)),
      design: values.design === undefined ? null : choiceOption(values, 'design', 'shared', DESIGNS),
    }),
  )
  if (design !== null) {
    console.log([design, ...(await measure(design === 'shared', threads, nodes)).map((figure) => figure.toFixed(1))].join(' | '))
    return
  }
  console.log('design | MB | processor time of a write, us | a lone write is done after, us')
  for (const name of DESIGNS)
    execFileSync(process.execPath, [fileURLToPath(import.meta.url), ...process.argv.slice(2), '--design', name], {
      stdio: 'inherit',
    })
}

if (parentPort === null) await main()
else observe(parentPort)
