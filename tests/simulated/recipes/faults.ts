// The troubles that every role goes through. Each one strikes at every request of the role in turn.

import { type Program, type RecipeFixture, SESSION_MS, type Settings } from './recipe-fixture.ts'

export interface RecipeFault {
  readonly settings: Settings
  /** Starts just before the request leaves, and resolves when the trouble is over. */
  strike(lab: RecipeFixture, program: Program): Promise<void>
  /** The error codes that calls may reject with. Without any, the program must not notice the trouble. */
  readonly codes?: readonly string[]
  /** The server refuses writes. A loop may then end, if it reports that. */
  readonly refuses?: 'all writes' | 'growth'
  /** The operator deletes the program's nodes, so two holders are not the recipe's fault. */
  readonly evicts?: boolean
  /** Another program waits to take over an exclusive role. */
  readonly hasSuccessor?: boolean
}

const LOSS = ['SESSION_EXPIRED', 'CONNECTION_LOSS']

function lostReply(retryWrites: boolean, evicts = false): RecipeFault {
  return {
    settings: { retryWrites },
    hasSuccessor: true,
    ...(evicts && { evicts, codes: ['NO_NODE', 'TIMEOUT', ...LOSS] }),
    async strike(lab, program) {
      program.link.dropsReplies = true
      await lab.pass(20)
      if (evicts) await lab.evict(program)
      await lab.pass(100)
      program.link.mend()
    },
  }
}

async function cutOff(lab: RecipeFixture, { link }: Program): Promise<void> {
  link.dropsReplies = link.dropsRequests = true
  await lab.pass(1.6 * SESSION_MS)
  link.mend()
}

function expiry(settings: Settings): RecipeFault {
  return {
    settings,
    codes: LOSS,
    async strike(lab, program) {
      // The request arrives, but its reply does not.
      program.link.dropsReplies = true
      await lab.pass(5)
      await cutOff(lab, program)
    },
  }
}

function refusal(durationMs: number, settings: Settings = {}): RecipeFault {
  return {
    settings,
    codes: ['NO_AUTH'],
    refuses: 'all writes',
    async strike(lab, { link }) {
      await link.holdDuring(() => lab.allowWrites(false))
      await lab.pass(durationMs)
      await lab.allowWrites(true)
    },
  }
}

function hardQuota(evicts: boolean): RecipeFault {
  return {
    settings: {},
    codes: ['QUOTA_EXCEEDED', ...(evicts ? ['NO_NODE'] : [])],
    refuses: 'growth',
    evicts,
    async strike(lab, program) {
      await program.link.holdDuring(async () => {
        await lab.setQuota(1, 1)
        if (evicts) await lab.evict(program)
      })
      await lab.pass(SESSION_MS)
      await lab.removeQuota()
    },
  }
}

export const RECIPE_FAULTS = {
  'a lost reply': lostReply(false),
  'a lost reply with retryWrites': lostReply(true),
  'a lost reply and a takeover': lostReply(false, true),
  'a lost reply and a takeover with retryWrites': lostReply(true, true),
  'late replies and then a failed link': {
    settings: { renewSession: true },
    codes: [...LOSS, 'TIMEOUT'],
    hasSuccessor: true,
    async strike(lab, program) {
      const { random } = lab.machine
      const delayMs = random.next() * SESSION_MS
      // A sudden long delay would only end the connection, so the delay grows in steps.
      for (const share of [0.25, 0.5, 0.75, 1]) {
        program.link.replyDelayMs = share * delayMs
        await lab.pass((0.3 + 0.3 * random.next()) * SESSION_MS)
      }
      await cutOff(lab, program)
    },
  },
  'an expiry': expiry({}),
  'an expiry with renewSession': expiry({ renewSession: true, retryWrites: true }),
  'an expiry with callbacks that throw': expiry({ renewSession: true, throws: true }),
  'a refused write with callbacks that throw': refusal(2, { throws: true }),
  'read-only rights': refusal(2 * SESSION_MS),
  'a hard quota': hardQuota(false),
  'a hard quota and deleted nodes': hardQuota(true),
} satisfies Record<string, RecipeFault>
