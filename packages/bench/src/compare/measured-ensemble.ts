import { join } from 'node:path'
import { freePort } from '@tskeeper/harness/ports'
import type { BenchmarkTarget } from './benchmark-target.ts'
import { type ExtraConfig, MeasuredServer, type ServerUnderLoad } from './measured-server.ts'
import { proportionalSetSizeMb, residentMb } from './process-sampler.ts'
import { fourLetterReply, LOOPBACK_HOST, sleep } from './server-probes.ts'

const LEADER_TIMEOUT_MS = 60000
const POLL_INTERVAL_MS = 20

/** An ensemble of voters on the loopback. Each is a process with its own directory and ports. */
export class MeasuredEnsemble implements ServerUnderLoad {
  readonly name: string
  readonly members: readonly MeasuredServer[]
  private readonly config: ExtraConfig
  private extras: readonly ExtraConfig[] = []

  private constructor(name: string, members: readonly MeasuredServer[], config: ExtraConfig) {
    this.name = name
    this.members = members
    this.config = config
  }

  static async create(target: BenchmarkTarget, directory: string, size: number): Promise<MeasuredEnsemble> {
    const members: MeasuredServer[] = []
    const config: Record<string, string | number> = { initLimit: 10, syncLimit: 5 }
    for (let number = 1; number <= size; number++) {
      members.push(await MeasuredServer.create(target, join(directory, `server-${number}`)))
      config[`server.${number}`] = `${LOOPBACK_HOST}:${await freePort()}:${await freePort()}`
    }
    return new MeasuredEnsemble(target.name, members, config)
  }

  get address(): string {
    return this.members.map((member) => member.address).join(',')
  }

  get groupIds(): readonly number[] {
    return this.members.flatMap((member) => member.groupIds)
  }

  /** Starts all members on empty directories and waits until each serves. `extras` has more settings for each member. */
  startEmpty(extras: readonly ExtraConfig[] = []): Promise<void> {
    this.clear()
    return this.start(extras)
  }

  /** Starts all members on their existing data, and waits until each serves. */
  async start(extras: readonly ExtraConfig[]): Promise<void> {
    this.extras = extras
    for (const member of this.members) this.launch(member)
    for (const member of this.members) await member.untilServing()
  }

  /** Starts a member that was killed, and waits until it serves. */
  async revive(member: MeasuredServer): Promise<void> {
    this.launch(member)
    await member.untilServing()
  }

  private launch(member: MeasuredServer): void {
    const index = this.members.indexOf(member)
    member.launch({ ...this.config, ...this.extras[index] }, index + 1)
  }

  async stop(): Promise<void> {
    for (const member of this.members) await member.stop()
  }

  async kill(): Promise<void> {
    for (const member of this.members) await member.kill()
  }

  /** Removes what the members have written. */
  clear(): void {
    for (const member of this.members) member.clear()
  }

  /** The member whose mode is `leader`. */
  async leader(): Promise<MeasuredServer> {
    const deadlineMs = performance.now() + LEADER_TIMEOUT_MS
    while (performance.now() < deadlineMs) {
      for (const member of this.members) {
        if (/^Mode: leader$/m.test(await fourLetterReply(member.port, 'srvr'))) return member
      }
      await sleep(POLL_INTERVAL_MS)
    }
    throw new Error(`${this.name} has no leader after ${LEADER_TIMEOUT_MS} ms`)
  }

  residentMb(): number {
    return residentMb(this.groupIds)
  }

  proportionalMb(): number | null {
    return proportionalSetSizeMb(this.groupIds)
  }
}
