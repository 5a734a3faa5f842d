// Starts the servers of the queue's and the lock's benchmarks. All sync each write to disk.

import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { LoggedProcess } from '@tskeeper/harness/logged-process'
import { freePort } from '@tskeeper/harness/ports'
import { type BenchmarkTarget, parseBenchmarkTarget } from '../compare/benchmark-target.ts'
import { MeasuredEnsemble } from '../compare/measured-ensemble.ts'
import { MeasuredServer, type ServerUnderLoad, stopAndDeleteData } from '../compare/measured-server.ts'
import { fourLetterReply, LOOPBACK_HOST } from '../compare/server-probes.ts'
import { until } from './checked-queue.ts'

/** Allows the clients' default timeout, because dozens of workers that start together can each wait long for a processor. */
const SESSIONS = { maxSessionTimeout: 60_000 }

/** The server of another built checkout, or else of this one. */
function targetOf(checkout: string | undefined): BenchmarkTarget {
  return parseBenchmarkTarget(checkout === undefined ? 'ours' : `ours:${checkout}`)
}

/** How many requests our servers at these addresses have received. */
export async function requestCountOf(address: string): Promise<number> {
  let total = 0
  for (const server of address.split(',')) {
    // A busy server may miss the probe's timeout.
    await until(`${server} reports its requests`, async () => {
      const count = /^zk_packets_received\t(\d+)$/m.exec(await fourLetterReply(Number(server.split(':')[1]), 'mntr'))?.[1]
      total += Number(count ?? 0)
      return count !== undefined
    })
  }
  return total
}

export async function startServer(stack: AsyncDisposableStack, scratch: string, checkout?: string): Promise<MeasuredServer> {
  const server = await MeasuredServer.create(targetOf(checkout), mkdtempSync(join(scratch, 'server-')))
  stack.defer(() => stopAndDeleteData([server]))
  await server.start({ tickTime: 500, ...SESSIONS })
  return server
}

export async function startEnsemble(
  stack: AsyncDisposableStack,
  scratch: string,
  size: number,
  checkout?: string,
): Promise<MeasuredEnsemble> {
  const ensemble = await MeasuredEnsemble.create(targetOf(checkout), mkdtempSync(join(scratch, 'ensemble-')), size)
  stack.defer(() => ensemble.kill().then(() => ensemble.clear()))
  await ensemble.start(ensemble.members.map(() => SESSIONS))
  return ensemble
}

export async function startRedis(stack: AsyncDisposableStack, scratch: string): Promise<ServerUnderLoad & { port: number }> {
  const port = await freePort()
  const directory = mkdtempSync(join(scratch, 'redis-'))
  const settings = `--bind ${LOOPBACK_HOST} --port ${port} --appendonly yes --appendfsync always`.split(' ')
  const command = ['redis-server', ...settings, '--save', '']
  const redis = new LoggedProcess({ command, directory, logPath: join(directory, 'redis.log') })
  stack.defer(async () => void (await redis.kill()))
  await until('Redis is ready', async () => {
    if (redis.exitStatus !== null) throw new Error(`Redis has exited; its log ends with:\n${redis.logTail()}`)
    return redis.log().includes('Ready to accept')
  })
  return { name: 'Redis', address: `${LOOPBACK_HOST}:${port}`, port, groupIds: [redis.pid] }
}
