import { channel } from 'node:diagnostics_channel'
import { isIP } from 'node:net'
import { nodeTransport } from '../transport/node-transport.ts'
import type { ClientRuntime, Clock, Random, Resolver, Timers, TracedRequest, Tracing } from './runtime.ts'

// Applications' tests often replace the global timers and clocks with fakes, which would make the client hang. So take the real
// ones from Node's modules, and do so at load time, because some tools patch those modules later. To run a client on fake time,
// pass a runtime.
const { clearTimeout, setImmediate, setTimeout } = process.getBuiltinModule('node:timers')
const { performance } = process.getBuiltinModule('node:perf_hooks')
const wallClock = Date.now
const monotonicClock = performance.now.bind(performance)

const clock: Clock = {
  nowMs: () => wallClock(),
  monotonicMs: () => monotonicClock(),
}

/** Node fires a timer immediately if its delay exceeds this value (about 25 days). */
const DELAY_MS_MAX = 0x7fffffff

const timers: Timers = {
  after(delayMs, callback) {
    const timer = setTimeout(callback, Math.min(delayMs, DELAY_MS_MAX))
    return { cancel: () => clearTimeout(timer) }
  },
  soon(callback) {
    setImmediate(callback)
  },
}

const random: Random = {
  next: () => Math.random(),
  below: (limit) => Math.floor(Math.random() * limit),
}

interface Lookup {
  readonly startedMs: number
  readonly callbacks: Parameters<Resolver['resolve']>[1][]
}

/** The pending lookups of all clients by host, oldest first. libuv runs only two at a time, and the others queue. */
const lookups = new Map<string, Lookup[]>()
/** The age at which a lookup is repeated, because it may be lost. It quadruples with each pending repeat, to keep the queue short. */
const LOOKUP_REPEAT_MS = 1_000

/** `node:dns` is loaded on demand: it would add 10 % to the client's load time, and IP addresses do not need it. */
const resolver: Resolver = {
  resolve(host, done) {
    if (isIP(host) !== 0) return done(null, [host])
    // Another client's lookup may answer. The socket, and so every callback of this client, would inherit its `AsyncLocalStorage`.
    const bound = process.getBuiltinModule('node:async_hooks').AsyncResource.bind(done)
    const pending = lookups.get(host) ?? []
    const newest = pending.at(-1)
    if (newest !== undefined && clock.monotonicMs() - newest.startedMs < LOOKUP_REPEAT_MS * 4 ** (pending.length - 1)) {
      newest.callbacks.push(bound)
      return
    }
    const thisLookup: Lookup = { startedMs: clock.monotonicMs(), callbacks: [bound] }
    pending.push(thisLookup)
    lookups.set(host, pending)
    process.getBuiltinModule('node:dns').lookup(host, { all: true }, (error, found) => {
      // A success answers all pending lookups of the host. An error answers only this one, because the others may still succeed.
      const answered = (error === null ? pending : [thisLookup]).flatMap(({ callbacks }) => callbacks.splice(0))
      pending.splice(pending.indexOf(thisLookup), 1)
      if (pending.length === 0) lookups.delete(host)
      for (const callback of answered) callback(error, error === null ? found.map(({ address }) => address) : [])
    })
  },
  resolveService(name, done) {
    const { resolveSrv } = process.getBuiltinModule('node:dns')
    resolveSrv(name, (error, found) =>
      done(error, error === null ? found.map((record) => ({ host: record.name, port: record.port })) : []),
    )
  },
}

const started = channel('tskeeper:client:request:start')
const ended = channel('tskeeper:client:request:end')

/** Publishes on `node:diagnostics_channel`: `tskeeper:client:request:start` and `tskeeper:client:request:end`. */
const tracing: Tracing = {
  get isEnabled(): boolean {
    return started.hasSubscribers || ended.hasSubscribers
  },
  start(request: TracedRequest): void {
    started.publish({ request })
  },
  end(request: TracedRequest, error: Error | null): void {
    ended.publish({ request, error })
  },
}

/** Emits a process warning, which Node prints to standard error by default. */
function warn(message: string, cause: unknown): void {
  const reason = cause instanceof Error ? cause.message : process.getBuiltinModule('node:util').inspect(cause)
  const text = cause === null ? message : `${message}: ${reason}`
  const detail = cause instanceof Error ? cause.stack : undefined
  process.emitWarning(text, { type: 'TskeeperWarning', ...(detail === undefined ? {} : { detail }) })
}

const jobEnds = channel('tskeeper:queue:job:end')

const runtime: ClientRuntime = { clock, timers, random, transport: nodeTransport, resolver, tracing, jobEnds, warn }

/** The runtime of a Node process: its clock, timers, random numbers, name resolution and sockets. */
export function nodeRuntime(): ClientRuntime {
  return runtime
}
