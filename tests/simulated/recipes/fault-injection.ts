// Plays a role through a trouble, and judges it by the rules that all recipes share.

import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import { isZooKeeperError } from '@tskeeper/client'
import { type Role, type RunningRecipe, TOP, until } from '../../support/recipe-table/roles.ts'
import type { RecipeFault } from './faults.ts'
import { type Program, type QueueRoute, RecipeFixture, SESSION_MS } from './recipe-fixture.ts'

/** Writers keep these nodes for their next call. The cycles check that they do not pile up. */
const BOOKKEEPING = /\/(_u_|receipts\/)/

/** Lets the trouble strike at the first request, then at the second, until a trial ends before it. Returns the number of strikes. */
export async function injectAtEachRequest(role: Role, fault: RecipeFault, seed = 1, route?: QueueRoute): Promise<number> {
  const lab = new RecipeFixture(seed, route)
  for (let request = 1; ; request++) if ((await play(lab, role, fault, request)) < request) return request - 1
}

/** Lets the trouble strike once: at `request`, or earlier if the role makes fewer requests. Returns where it struck. */
export async function injectAtOneRequest(
  role: Role,
  fault: RecipeFault,
  request: number,
  lab = new RecipeFixture(),
): Promise<number> {
  const count = await play(lab, role, fault, request)
  assert(count > 0, 'the role makes no request')
  return count >= request ? request : injectAtOneRequest(role, fault, 1 + (request % count), lab)
}

/** Returns the number of requests that the role has made. */
async function play(lab: RecipeFixture, role: Role, fault: RecipeFault, request: number): Promise<number> {
  const requests: number[] = []
  try {
    await lab.run(async () => new Trial(lab, role, fault, await lab.start(fault.settings)).play(request, requests))
    return requests.length
  } catch (cause) {
    const place = `seed ${lab.world.seed}, request ${request}, opcodes ${requests.slice(0, request).join(' ')}`
    throw new Error(`${inspect(cause).split('\n')[0]} (${place})`, { cause })
  }
}

/** If the cleanup after a failure fails too, `using` combines both errors. */
function hasCode(error: unknown, codes: readonly string[]): boolean {
  if (isZooKeeperError(error)) return codes.includes(error.code)
  const both = Object(error)
  return both.name === 'SuppressedError' && hasCode(both.error, codes) && hasCode(both.suppressed, codes)
}

class Trial {
  private striking: Promise<void> | null = null
  private successor: { readonly program: Program; readonly part: RunningRecipe; readonly nodes: Promise<string[]> } | null = null
  private readonly lab: RecipeFixture
  private readonly role: Role
  private readonly fault: RecipeFault
  private readonly program: Program

  constructor(lab: RecipeFixture, role: Role, fault: RecipeFault, program: Program) {
    this.lab = lab
    this.role = role
    this.fault = fault
    this.program = program
  }

  async play(strikeAt: number, requests: number[]): Promise<void> {
    const { lab, role, fault, program } = this
    await role.prepare?.(lab.operator)
    const idle = program.held
    program.link.onRequest = (opcode) => {
      if (requests.push(opcode) === strikeAt) this.striking = fault.strike(lab, program)
    }
    const part = await this.call('open', role.open(program.stage))
    const succeeding = part !== null && fault.hasSuccessor && role.isExclusive ? this.succeed(part) : null
    succeeding?.catch((error: unknown) => lab.world.fail(error))
    if (part !== null) await this.use(part)
    program.link.onRequest = () => {}
    await this.recover()
    await succeeding
    await this.judgeSuccessor()
    await this.eventually('close leaves no node', async () =>
      (await lab.nodesOf(program)).every(([path]) => BOOKKEEPING.test(path)),
    )
    await this.eventually(
      'close leaves no timer and no listener',
      () => program.held.timers <= idle.timers && program.held.listeners === 0,
    )
  }

  private async use(part: RunningRecipe): Promise<void> {
    await this.call('work', part.work?.(1))
    await this.lab.pass(0.4 * SESSION_MS)
    await this.judge(part)
    if (this.striking !== null && this.successor === null) {
      // The trouble is over, so a part that has not ended must work.
      const mayFail = this.program.zk.state === 'expired' || part.hasEnded?.() === true
      await (mayFail ? this.call('work', part.work?.(2)) : part.work?.(2))
      await this.judge(part)
    }
    const mustClose = this.fault.refuses === 'growth' && part.hasEnded?.() !== true
    await (mustClose ? part.close() : this.call('close', part.close()))
  }

  /** Returns null if the call fails in a way that the trouble explains. */
  private async call<T>(name: string, call: Promise<T> | undefined): Promise<T | null> {
    try {
      return (await call) ?? null
    } catch (error) {
      const codes = [...(this.fault.codes ?? []), ...(this.fault.codes && this.role.hasPartner ? ['TIMEOUT'] : [])]
      const isExplained = this.striking !== null && hasCode(error, codes)
      if (!isExplained) throw new Error(`${name} fails without a reason: ${inspect(error)}`, { cause: error })
      return null
    }
  }

  private async recover(): Promise<void> {
    if (this.striking === null) return
    await this.striking
    await this.lab.pass(5)
    await this.eventually('the client connects again', () => ['connected', 'expired'].includes(this.program.zk.state))
    await this.lab.pass(100)
  }

  private eventually(rule: string, isKept: () => boolean | Promise<boolean>): Promise<void> {
    return until(this.lab.operator, isKept, rule)
  }

  private async judge(part: RunningRecipe): Promise<void> {
    const { role, fault, program, striking } = this
    await this.recover()
    const hasEnded = (): boolean => part.hasEnded?.() === true
    await this.eventually(
      'the recipe works, or says that it has ended',
      () => hasEnded() || this.successor !== null || part.isRight(),
    )
    if (this.striking !== striking) return this.judge(part)
    if (fault.codes === undefined) assert(!hasEnded() && this.successor === null, 'the recipe has lost its place')
    if (!hasEnded()) return
    const mayEnd = !role.isLasting || program.zk.state === 'expired' || (fault.refuses !== undefined && !role.onlyReads)
    assert(mayEnd, 'the recipe has ended although it could go on')
    if (role.isBackground) assert(this.isLogged(), 'the log does not report the end of the recipe')
  }

  private isLogged(): boolean {
    return this.program.log.some((line) => line.includes(TOP))
  }

  private async succeed(first: RunningRecipe): Promise<void> {
    const token = first.lease?.()?.fencingToken
    const program = await this.lab.start()
    const part = await this.role.open({ ...program.stage, wait: { ...program.stage.wait, deadlineMs: 60 * SESSION_MS } })
    this.successor = { program, part, nodes: this.versionsOf(program) }
    if (!this.fault.evicts) assert(first.lease?.()?.signal.aborted !== false, 'two programs hold the lease')
    if (token !== undefined) assert((part.lease?.()?.fencingToken ?? 0n) > token, 'the fencing token goes back')
  }

  private async versionsOf(program: Program): Promise<string[]> {
    return (await this.lab.nodesOf(program)).map(([path, { mzxid }]) => `${path} ${mzxid}`)
  }

  private async judgeSuccessor(): Promise<void> {
    if (this.successor === null) return
    const { program, part, nodes } = this.successor
    assert.deepEqual(await this.versionsOf(program), await nodes, "the successor's node was changed")
    assert(await part.isRight(), "the successor's node was changed")
    await part.close()
  }
}
