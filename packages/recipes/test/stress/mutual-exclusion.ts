// Twenty clients contend for one lock through a proxy that cuts connections and loses requests and answers, while sessions
// expire, until the lock has been granted `grants` times:
//
//   node packages/recipes/test/stress/mutual-exclusion.ts [grants] [seed]
//
// The guarded resource accepts a write if its fencing token is the largest so far. It must accept every holder whose signal is
// not aborted, and two valid leases must not coexist. Grants must come in the order of the tokens, and no node may be left.

import type { ZooKeeper } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/protocol/basics'
import { Lock } from '../../src/index.ts'
import { Opcode, until, World } from '../support/world.ts'

const PATH = '/stress/lock'
const CLIENTS = 20
const GRANTS = Number(process.argv[2] ?? 10_000)
/** A seed fixes the faults, but not their timing. */
const random = new SeededRandom(Number(process.argv[3] ?? 1))

const counts = { grants: 0, cuts: 0, losses: 0, expiries: 0, refused: 0, lost: 0 }
/** What the guarded resource remembers. */
let largestToken = 0n
const living = new Set<AbortSignal>()

function violation(what: string): never {
  throw new Error(`${what} after ${counts.grants} grants`)
}

async function holdOnce(world: World, zk: ZooKeeper): Promise<void> {
  await using lease = await new Lock(zk, PATH).acquire()
  const { signal, fencingToken } = lease
  counts.grants += 1
  if (fencingToken <= largestToken && !signal.aborted) violation(`a living lease with the old token ${fencingToken}`)
  if ([...living].some((other) => !other.aborted) && !signal.aborted) await confirmOverlap(signal)
  living.add(signal)
  largestToken = fencingToken > largestToken ? fencingToken : largestToken
  await misbehave(world, zk)
  // The critical section. It is long enough for another client to enter if the lock were broken.
  await zk.exists(PATH).catch(() => undefined)
  if (fencingToken < largestToken) counts.refused += 1
  if (signal.aborted) counts.lost += 1
  living.delete(signal)
}

/**
 * Waits until older leases are reported as lost. Two leases may both look valid while that notification is still on its way.
 * Meanwhile the resource refuses the older lease's smaller token.
 */
async function confirmOverlap(newest: AbortSignal): Promise<void> {
  await until(() => newest.aborted || [...living].every((other) => other.aborted))
}

async function misbehave(world: World, zk: ZooKeeper): Promise<void> {
  const die = random.below(200)
  if (die === 0) {
    counts.expiries += 1
    await world.expireUnreachable(zk)
  } else if (die < 4) {
    counts.cuts += 1
    world.proxy.cut()
  } else if (die < 12) {
    counts.losses += 1
    const opcode = [Opcode.create2, Opcode.delete, Opcode.getChildren, Opcode.getData][random.below(4)] ?? Opcode.create2
    void (random.below(2) === 0 ? world.proxy.loseReplyTo(opcode) : world.proxy.loseRequest(opcode))
  }
}

async function contend(world: World, zk: ZooKeeper): Promise<void> {
  while (counts.grants < GRANTS) await holdOnce(world, zk)
}

await using world = await World.start()
const clients = await Promise.all(Array.from({ length: CLIENTS }, () => world.proxied({ renewSession: true })))
const observer = await world.client()
await Promise.all(clients.map((zk) => contend(world, zk)))
await until(async () => (await observer.exists(PATH)) === null || (await observer.children(PATH)).length === 0)
console.log(JSON.stringify(counts))
