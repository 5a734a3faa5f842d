// Runs the code blocks of a release's manual with the libraries of any release. The functions that the manual leaves to its
// reader, such as `sendMail`, work until their signal is aborted or the test finishes them.

import { readFileSync } from 'node:fs'
import { createRequire, stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'
import { compileFunction } from 'node:vm'
import type { ZooKeeper } from '@tskeeper/client'
import type { Libraries } from './previous-release.ts'

export interface Program {
  /** The page, and a text that identifies the block on it. */
  readonly block: readonly [page: string, text: string]
  /** Gives the program more to do. */
  readonly feed?: (zk: ZooKeeper, libraries: Libraries) => Promise<unknown>
  /** Whether `feed` adds nodes, and so can fill a quota. */
  readonly hasBacklog?: boolean
  /** The number of tasks that a fed instance works on at once. 1 by default. */
  readonly slots?: number
}

/** The page as the previous release has it. Its locks, queues and schedules have since moved to guides of their own. */
const RECIPES = 'docs/using/recipes.md'
const DAY_MS = 86_400_000

export const PROGRAMS: Readonly<Record<string, Program>> = {
  lock: { block: [RECIPES, '.withLock('] },
  leader: { block: [RECIPES, 'new LeaderSelector('] },
  shards: { block: [RECIPES, 'new Partitioner('], slots: 3 },
  queue: {
    block: [RECIPES, 'mails.process('],
    slots: 4,
    hasBacklog: true,
    feed: async (zk, { FifoQueue }) => {
      for (let count = 0; count < 3; count++) await new FifoQueue(zk, '/mails').put('{"to":"list@example.com"}')
    },
  },
  schedule: {
    block: [RECIPES, 'new ScheduledJob('],
    // The job has many nights to make up.
    feed: async (zk) => {
      const timeMs = Date.now() - 5_000 * DAY_MS
      await zk.put('/nightly/record', JSON.stringify({ timeMs, nextMs: timeMs + 1 }), { withParents: true })
    },
  },
  configuration: {
    block: [RECIPES, 'pool.subscribe('],
    feed: (zk) => zk.put('/config/pool', '{"workers":2}', { withParents: true }),
  },
  services: { block: [RECIPES, 'provider.use('] },
  group: {
    block: ['docs/api/recipes/services.md', 'group.changes('],
    feed: (zk, { Group }) => new Group(zk, '/workers').join(crypto.randomUUID()),
  },
}

/** The block as the body of an async function. */
export function compile(checkout: string, { block: [page, text] }: Program): string {
  const blocks = readFileSync(join(checkout, page), 'utf8').match(/(?<=^```ts\n)[\s\S]*?(?=^```)/gm) ?? []
  const block = blocks.find((each) => each.includes(text))
  if (block === undefined) throw new Error(`${page} in ${checkout} has no block with ${text}`)
  const body = block.replace(/^import (.*) from (.*)$/gm, 'const $1 = require($2)')
  return `${stripTypeScriptTypes(`async function main() {${body}}`)}; return main()`
}

/** Stands in for the manual's cron library, which is not installed. */
class Nightly {
  nextRun(after: Date): number {
    return (Math.floor(after.getTime() / DAY_MS) + 1) * DAY_MS
  }
}

export class Instance {
  /** `running`, `returned`, or the code of the error. */
  state = 'running'
  /** The functions that finish the running tasks. */
  readonly tasks: Set<() => void> = new Set()

  constructor(code: string, libraries: Libraries, zk: ZooKeeper, shutdown: AbortSignal) {
    const work = (...values: unknown[]): Promise<void> => this.work(Object(values.at(-1)).signal)
    const scope = {
      ...libraries,
      ...Object.fromEntries(['writeReport', 'runNextJob', 'sendMail', 'call'].map((name) => [name, work])),
      consume: async (_: string, { signal }: { signal: AbortSignal }) => {
        while (!signal.aborted) await this.work(signal)
      },
      // Only the latest line counts, because a view may merge changes.
      console: {
        log: () => {
          this.finish()
          void work()
        },
      },
      require: (name: string) => (name === 'croner' ? { Cron: Nightly } : createRequire(import.meta.url)(name)),
      zk,
      shutdown,
    }
    compileFunction(
      code,
      Object.keys(scope),
    )(...Object.values(scope)).then(
      () => (this.state = 'returned'),
      (error: unknown) => (this.state = Object(error).code ?? String(error)),
    )
  }

  finish(): void {
    for (const finish of this.tasks) finish()
  }

  private work(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        signal?.removeEventListener('abort', finish)
        this.tasks.delete(finish)
        resolve()
      }
      this.tasks.add(finish)
      signal?.addEventListener('abort', finish)
    })
  }
}
