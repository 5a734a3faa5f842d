import { dirname, join } from 'node:path'
import { ProcessGroup } from '@tskeeper/harness/logged-process'
import { freePort } from '@tskeeper/harness/ports'
import { benchProgramPath, inheritedNodeFlags } from './load-process.ts'
import type { ServerUnderLoad } from './measured-server.ts'
import { LOOPBACK_HOST, probeWithRead, sleep } from './server-probes.ts'

const START_TIMEOUT_MS = 10000
const POLL_INTERVAL_MS = 10

/** Echo servers, each in its own process. They show the highest throughput that this many Node servers can reach. */
export class EchoServers implements ServerUnderLoad {
  readonly name = 'echo'
  readonly address: string
  private readonly groups: readonly ProcessGroup[]

  private constructor(members: readonly EchoServer[]) {
    this.address = members.map((member) => member.address).join(',')
    this.groups = members.map((member) => member.group)
  }

  /** Starts `count` echo servers with payloads of `payloadBytes` bytes. `seed` must match the load generator's seed. */
  static async start(directory: string, count: number, payloadBytes: number, seed: number): Promise<EchoServers> {
    const members: EchoServer[] = []
    for (let number = 1; number <= count; number++)
      members.push(await startEcho(join(directory, `echo-${payloadBytes}-${number}.log`), payloadBytes, seed))
    return new EchoServers(members)
  }

  get groupIds(): readonly number[] {
    return this.groups.map((group) => group.pid)
  }

  async stop(): Promise<void> {
    for (const group of this.groups) await group.stop()
  }
}

interface EchoServer {
  readonly address: string
  readonly group: ProcessGroup
}

async function startEcho(logPath: string, payloadBytes: number, seed: number): Promise<EchoServer> {
  const port = await freePort()
  const program = [...inheritedNodeFlags(), benchProgramPath('echo-server')]
  const args = [...program, '--port', `${port}`, '--payload', `${payloadBytes}`, '--seed', `${seed}`]
  const group = new ProcessGroup({ command: [process.execPath, ...args], directory: dirname(logPath), logPath })
  const deadlineMs = performance.now() + START_TIMEOUT_MS
  while ((await probeWithRead(port, '/')) === null) {
    if (group.exitStatus !== null || performance.now() > deadlineMs)
      throw new Error(`the echo server does not serve:\n${group.logTail()}`)
    await sleep(POLL_INTERVAL_MS)
  }
  return { address: `${LOOPBACK_HOST}:${port}`, group }
}
