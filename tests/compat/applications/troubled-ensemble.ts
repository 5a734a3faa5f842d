// The scenario for each application: it starts on Apache's servers, ours replace them one by one, and then leaders are killed
// and moved.

import { fileURLToPath } from 'node:url'
import { ErrorCode } from '@tskeeper/protocol/server'
import { expect } from 'vitest'
import { decodeWellKnownNode } from '../../../packages/console/src/decode/decode-node.ts'
import { ProcessEnsemble, SUPER_IDENTITY } from '../../support/process-ensemble.ts'
import { RawReplyError, type RawStat } from '../../support/raw-client.ts'
import { freePort, type ServerTarget } from '../../support/server-process.ts'
import { assertVerified } from '../../support/verify.ts'
import { runProgram } from '../external-program.ts'

const KILL_COUNT = 3
const TSKEEPER = fileURLToPath(new URL('../../../bin/tskeeper', import.meta.url))

export function startApacheEnsemble(properties: Readonly<Record<string, string>> = {}): Promise<ProcessEnsemble> {
  return startEnsemble('apache', properties)
}

const adminPortsOf = new WeakMap<ProcessEnsemble, readonly number[]>()

export async function startEnsemble(
  target: ServerTarget,
  properties: Readonly<Record<string, string>>,
): Promise<ProcessEnsemble> {
  const adminPorts = [await freePort(), await freePort(), await freePort()]
  // Keep the default tick, because a shorter one would cap the session timeouts that the applications request.
  const timing = { tickTime: 2000, initLimit: 10, syncLimit: 5 }
  const ensemble = await ProcessEnsemble.start([{ target }, { target }, { target }], {
    config: { ...timing, extendedTypesEnabled: null, 'admin.enableServer': 'true', 'admin.serverAddress': '127.0.0.1' },
    memberConfig: (id) => ({ 'admin.serverPort': adminPorts[id - 1] ?? null }),
    systemProperties: () => properties,
  })
  adminPortsOf.set(ensemble, adminPorts)
  return ensemble
}

export function connectStringOf(ensemble: ProcessEnsemble): string {
  return ensemble.clientPorts.map((port) => `127.0.0.1:${port}`).join(',')
}

/** `progress` resolves when the application has done new work that needs the ensemble. */
export async function migrateAndKillLeaders(ensemble: ProcessEnsemble, progress: () => Promise<void>): Promise<void> {
  await progress()
  const first = await ensemble.whenServing()
  for (const id of [...ensemble.ids.filter((other) => other !== first), first]) {
    await assertVerified(ensemble.serverDirectory(id))
    await ensemble.stop(id)
    await ensemble.launch(id, 'ours')
    await ensemble.whenServing()
    await progress()
  }
  for (let i = 0; i < KILL_COUNT; i++) {
    const leader = await ensemble.whenServing()
    await ensemble.kill(leader)
    await ensemble.whenServing()
    await progress()
    await ensemble.launch(leader)
  }
  const leader = await ensemble.whenServing()
  const options = ['--admin', `127.0.0.1:${adminPortsOf.get(ensemble)?.[0]}`, '--auth', `digest ${SUPER_IDENTITY}`]
  const moved = await runProgram({ command: TSKEEPER, arguments: ['move-leader', ...options], timeoutMs: 60_000 })
  expect(moved.code, moved.stderr).toBe(0)
  expect(await ensemble.whenServing()).not.toBe(leader)
  await progress()
}

export interface SeenNode {
  readonly text: string
  readonly stat: RawStat
  /** The console's decoding of the node: its heading as `what`, and the facts by name. */
  readonly meaning: Readonly<Record<string, string>> | null
}

/** Null if there is no such node. */
export async function look(ensemble: ProcessEnsemble, path: string): Promise<SeenNode | null> {
  const client = await ensemble.connect(await ensemble.whenServing())
  try {
    const { data, stat } = await client.getData(path)
    const bytes = data ?? new Uint8Array()
    const text = new TextDecoder().decode(bytes)
    const meaning = decodeWellKnownNode(path, bytes, text)
    return { text, stat, meaning: meaning === null ? null : { what: meaning.what, ...Object.fromEntries(meaning.details) } }
  } catch (error) {
    if (error instanceof RawReplyError && error.code === ErrorCode.NO_NODE) return null
    throw error
  } finally {
    await client.close()
  }
}

/** The czxids of these nodes, or null for missing ones. An ephemeral node keeps its czxid only while its session lives. */
export function creationsOf(ensemble: ProcessEnsemble, paths: readonly string[]): Promise<(RawStat['czxid'] | null)[]> {
  return Promise.all(paths.map(async (path) => (await look(ensemble, path))?.stat.czxid ?? null))
}
