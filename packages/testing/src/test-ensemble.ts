import { rules } from '@tskeeper/server/internal/config/index'
import { ARGUMENT_ERROR_REPORTER, checkArguments, isNumber, noArgumentsSignature, sessionIdRule } from './argument-rules.ts'
import { eventually } from './eventually.ts'
import type { MemberNetwork } from './member-network.ts'
import type { Storage } from './storage.ts'
import type { TestServer } from './test-server.ts'

const { implementing, list, numeric, optional } = rules

const member = implementing('a server such as ensemble.server(1)', 'whenReady', 'kill')
const members = list('an array of servers such as [ensemble.server(1)]', member)
const isMember = (value: unknown): boolean => 'connectString' in Object(value) && 'kill' in Object(value)
const namesMembers = (value: unknown): boolean => [value].flat().some((one) => isMember(one) || (isNumber(one) && one !== 0))

const PARTITION: rules.Signature = {
  groups: {
    check(value, warn) {
      const groups = list('groups', members).check(value, warn) as unknown[]
      if (groups.length < 2) warn('a partition needs at least two groups: partition([one], others)')
      return groups
    },
  },
}

const ENSEMBLE_METHODS: rules.MethodSignatures<TestEnsemble> = {
  server: { throws: { id: numeric(rules.number('a number from 1')) } },
  leader: { throws: { among: optional(members) } },
  followers: { throws: {} },
  observers: { throws: {} },
  whenReady: { rejects: { servers: optional(members) } },
  // `partition` is variadic and checks its own arguments.
  partition: null,
  heal: {
    throws: noArgumentsSignature('heal() restores all links; to keep some cut, call partition(...) afterwards', namesMembers),
  },
  expireSession: { rejects: { sessionId: sessionIdRule } },
  stop: { rejects: noArgumentsSignature('server(id).stop() stops one member', namesMembers) },
}

/** An ensemble inside the test's process. */
export class TestEnsemble implements AsyncDisposable {
  /** All members, voters first. `servers[0]` has the id 1. */
  readonly servers: readonly TestServer[]
  readonly #network: MemberNetwork
  readonly #hostOf: (server: TestServer) => string
  readonly #storage: Storage

  static {
    rules.checkMethods(TestEnsemble.prototype, 'ensemble.', ENSEMBLE_METHODS, ARGUMENT_ERROR_REPORTER)
  }

  /** @internal */
  constructor(servers: readonly TestServer[], network: MemberNetwork, hostOf: (server: TestServer) => string, storage: Storage) {
    this.servers = servers
    this.#network = network
    this.#hostOf = hostOf
    this.#storage = storage
  }

  /** A connect string with all members. */
  get connectString(): string {
    return this.servers.map((server) => server.connectString).join(',')
  }

  /** The member with this id. */
  server(id: number): TestServer {
    const server = this.servers[id - 1]
    if (server === undefined) throw new Error(`there is no server ${id}: the ids are 1 to ${this.servers.length}`)
    return server
  }

  /**
   * The current leader, or null. After a partition or a pause two servers may believe for a moment that they lead; `among`
   * selects the servers to ask.
   */
  leader(among: readonly TestServer[] = this.servers): TestServer | null {
    return among.find((server) => server.mode === 'leader') ?? null
  }

  /** The voters that follow a leader. */
  followers(): TestServer[] {
    return this.servers.filter((server) => server.mode === 'follower')
  }

  observers(): TestServer[] {
    return this.servers.filter((server) => server.mode === 'observer')
  }

  /**
   * Resolves with the leader when these servers serve clients and exactly one of them leads. The default is all servers that run
   * and are not paused. On the side of a partition that has no quorum this never happens.
   */
  whenReady(servers?: readonly TestServer[]): Promise<TestServer> {
    const wanted = (): readonly TestServer[] => servers ?? this.servers.filter((server) => server.isRunning && !server.isPaused)
    return eventually(
      () => leaderOfAll(wanted()),
      () => `the ensemble is not ready: ${this.servers.map((server) => server.describe()).join(', ')}`,
    )
  }

  /**
   * Cuts the network between the groups. Servers of the same group stay connected, and so do servers outside of all groups.
   * Clients can still reach every server. Further calls add cuts; `heal` removes all.
   */
  partition(...groups: readonly (readonly TestServer[])[]): void {
    checkArguments('ensemble.partition', PARTITION, [groups])
    this.#network.partition(groups.map((group) => group.map(this.#hostOf)))
  }

  /** Ends all network partitions. The data that was sent during them is then delivered. */
  heal(): void {
    this.#network.heal()
  }

  /** Expires a session as if it had timed out. Resolves when the leader has closed it. */
  async expireSession(sessionId: bigint): Promise<void> {
    const leader = this.leader() ?? (await this.whenReady())
    await leader.expireSession(sessionId)
  }

  /** Stops the servers gracefully, one at a time. They keep their data and can be started again. */
  async stop(): Promise<void> {
    for (const server of this.servers) await server.stop()
  }

  /** Kills all servers, frees their ports and removes their data. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.servers) server.kill()
    await Promise.all(this.servers.map((server) => server[Symbol.asyncDispose]()))
    await this.#storage.dispose()
  }
}

/** The leader, if all of these servers serve clients and exactly one of them leads. */
function leaderOfAll(servers: readonly TestServer[]): TestServer | null {
  if (servers.some(({ mode }) => mode === null || mode === 'read-only')) return null
  const leaders = servers.filter(({ mode }) => mode === 'leader')
  return leaders.length === 1 ? (leaders[0] ?? null) : null
}
