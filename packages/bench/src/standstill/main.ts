/** `npm run bench -- standstill`: how long each operation holds up the main thread of a large server. See docs/operating/sizing.md. */
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { choiceOption, integerAtLeast, numberOption, readCommandLine } from '@tskeeper/harness/command-line'
import { freePort } from '@tskeeper/harness/ports'
import { parseBenchmarkTarget } from '../compare/benchmark-target.ts'
import { MeasuredServer } from '../compare/measured-server.ts'
import { createScratchDirectory } from '../compare/scratch-directory.ts'
import { fourLetterReply, LOOPBACK_HOST, sleep } from '../compare/server-probes.ts'
import { SESSION_TIMEOUT_MS } from './bulk-client.ts'
import { runStallScenarios } from './stall-scenarios.ts'

const USAGE = `usage: npm run bench -- standstill [options]

Fills a server, and prints for each operation the longest turn of its event loop, in processor time of the main thread. Needs Linux.

  --at ROLE        where the clients are: standalone, or leader or follower of three servers (standalone)
  --ephemerals N   ephemeral nodes of one session (500000)
  --watches N      watches of one connection (1000000)
  --parents N      parents of the ephemeral nodes of a second session (1000)
  --sessions N     sessions connected in the last part; at most ulimit -n less 1000 (20000, or that limit)
  --threads N      I/O threads (0)
  --audit          the servers keep an audit log
  --target TARGET  ours, or cmd:PROGRAM ARGUMENTS {cfg} for another build (ours)`

const QUIET_MS = 100
/**
 * The file descriptors reserved for other purposes than sessions. Each session needs one descriptor in this process and one in
 * the server.
 */
const SPARE_FILES = 1000

const { userLimits } = process.report.getReport() as { userLimits: { open_files: { soft: number } } }
const sessionsMax = Math.max(1, userLimits.open_files.soft - SPARE_FILES)

interface Member {
  readonly server: MeasuredServer
  readonly directory: string
  readonly adminPort: number
}

const value = { type: 'string' } as const
const settings = readCommandLine(
  USAGE,
  {
    options: {
      at: value,
      ephemerals: value,
      watches: value,
      parents: value,
      sessions: value,
      threads: value,
      target: value,
      audit: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  },
  ({ values }) => ({
    at: choiceOption(values, 'at', 'standalone', ['standalone', 'leader', 'follower']),
    ephemerals: numberOption(values, 'ephemerals', 500_000, integerAtLeast(1)),
    watches: numberOption(values, 'watches', 1_000_000, integerAtLeast(1)),
    parents: numberOption(values, 'parents', 1000, integerAtLeast(1)),
    sessions: numberOption(values, 'sessions', Math.min(20_000, sessionsMax), { ...integerAtLeast(1), max: sessionsMax }),
    threads: numberOption(values, 'threads', 0, integerAtLeast(0)),
    isAudited: values.audit === true,
    target: parseBenchmarkTarget(values.target ?? 'ours'),
  }),
)

async function startMembers(top: string, count: number): Promise<Member[]> {
  const config: Record<string, string | number> = {
    initLimit: 10,
    syncLimit: 5,
    ioThreads: settings.threads,
    maxSessionTimeout: SESSION_TIMEOUT_MS,
    'audit.enable': String(settings.isAudited),
    'admin.enableServer': 'true',
    'admin.serverAddress': LOOPBACK_HOST,
  }
  for (let id = 1; id <= count && count > 1; id++)
    config[`server.${id}`] = `${LOOPBACK_HOST}:${await freePort()}:${await freePort()}`
  const members: Member[] = []
  for (let id = 1; id <= count; id++) {
    const directory = join(top, String(id))
    const server = await MeasuredServer.create(settings.target, directory)
    const adminPort = await freePort()
    server.launch({ ...config, 'admin.serverPort': adminPort }, id)
    members.push({ server, directory, adminPort })
  }
  for (const { server } of members) await server.untilServing()
  return members
}

/** Each member's longest event loop turn since the last call. */
function longestTurnsMs(members: readonly Member[]): Promise<number[]> {
  return Promise.all(members.map(async ({ directory }) => Number(await text(connect(join(directory, 'turns'))))))
}

/** Waits until the server is idle, because its work after the reply also belongs to the operation. */
async function untilQuiet({ server }: Member): Promise<void> {
  const busyMs = (): number => {
    const [ranNs = 0, waitedNs = 0] = readFileSync(`/proc/${server.groupIds[0]}/schedstat`, 'latin1').split(' ').map(Number)
    return (ranNs + waitedNs) / 1e6
  }
  for (;;) {
    const beforeMs = busyMs()
    await sleep(QUIET_MS)
    if (busyMs() - beforeMs < QUIET_MS * 0.7) return
  }
}

async function measure(members: readonly Member[], name: string, operation: () => Promise<unknown>): Promise<void> {
  await longestTurnsMs(members)
  const beganMs = performance.now()
  const outcome = await operation().then(
    () => (performance.now() - beganMs).toFixed(0),
    (error: unknown) => {
      process.exitCode = 1
      return String(error)
    },
  )
  await Promise.all(members.map(untilQuiet))
  const residentMb = Math.max(...members.map(({ server }) => server.residentMb()))
  console.log([name, ...(await longestTurnsMs(members)).map((ms) => ms.toFixed(0)), outcome, residentMb.toFixed(0)].join(' | '))
}

process.env['NODE_FLAGS'] = `${process.env['NODE_FLAGS'] ?? ''} --import=${new URL('turn-meter.ts', import.meta.url).href}`
const top = createScratchDirectory('bench-standstill')

const members = await startMembers(top, settings.at === 'standalone' ? 1 : 3)
const modes = await Promise.all(
  members.map(async ({ server }) => /^Mode: (\w+)$/m.exec(await fourLetterReply(server.port, 'srvr'))?.[1]),
)
const asked = members[modes.indexOf(settings.at)]
if (asked === undefined) throw new Error(`no server has the mode ${settings.at}; the modes are ${modes.join(', ')}`)
console.log(['operation', ...modes.map((mode) => `standstill of ${mode} ms`), 'done after ms', 'MB'].join(' | '))
await runStallScenarios({
  ...settings,
  port: asked.server.port,
  adminPort: asked.adminPort,
  measure: (name, operation) => measure(members, name, operation),
})
for (const { server } of members) await server.kill()
