import { existsSync, linkSync, mkdirSync, readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { parseBenchmarkTarget } from '../compare/benchmark-target.ts'
import { measureLoad } from '../compare/measured-load.ts'
import { MeasuredServer, type ServerUnderLoad } from '../compare/measured-server.ts'
import { sleep } from '../compare/server-probes.ts'
import type { LoadReport } from '../load/load-run.ts'

export const SEED_NODE_DATA_BYTES = 100
const SNAP_COUNT_NEVER = 1_000_000_000

/**
 * Returns the files of a tree with so many nodes: a snapshot and the few transactions after it. All members of all systems start
 * from these files, because filling each ensemble would take far longer than the measurement.
 */
export async function ensureSeedDataFiles(directory: string, nodes: number): Promise<string[]> {
  const folder = join(directory, `nodes-${nodes}`)
  if (!existsSync(folder)) await makeSeed(folder, nodes)
  return readdirSync(folder).map((name) => join(folder, name))
}

async function makeSeed(folder: string, nodes: number): Promise<void> {
  const server = await MeasuredServer.create(parseBenchmarkTarget('ours'), `${folder}-server`)
  server.clear()
  await server.start({ snapCount: SNAP_COUNT_NEVER, snapSizeLimitInKb: 0, forceSync: 'no' })
  await runWorkload(server, `load --operations ${nodes} --root /loaded --keep --connections 8 --window 256`)
  await server.stop()
  // Restart the server, so that it takes a snapshot after replaying the long log.
  await server.start()
  await runWorkload(server, 'set --operations 1000')
  const complete = (): string | undefined =>
    [...server.snapshots()].find(([, bytes]) => bytes > nodes * SEED_NODE_DATA_BYTES)?.[0]
  while (complete() === undefined) await sleep(100)
  const snapshot = complete() as string
  await server.stop()
  const logs = readdirSync(server.folder)
    .filter((name) => name.startsWith('log.'))
    .sort((a, b) => zxidOf(a) - zxidOf(b))
  const first = logs.findLastIndex((name) => zxidOf(name) <= zxidOf(snapshot) + 1)
  mkdirSync(join(server.folder, 'seed'))
  for (const name of [snapshot, ...logs.slice(first)]) linkSync(join(server.folder, name), join(server.folder, 'seed', name))
  renameSync(join(server.folder, 'seed'), folder)
  server.clear()
}

function zxidOf(name: string): number {
  return Number.parseInt(name.slice(name.indexOf('.') + 1), 16)
}

/** Runs a workload, given as the generator's arguments, and throws if it fails. */
export async function runWorkload(server: ServerUnderLoad, words: string): Promise<LoadReport> {
  const result = await measureLoad(server, [
    '--payload',
    `${SEED_NODE_DATA_BYTES}`,
    '--stall',
    '120',
    '--workload',
    ...words.split(' '),
  ])
  if ('failed' in result) throw new Error(`the load "${words}" failed on ${server.name}: ${result.failed}`)
  return result.report
}
