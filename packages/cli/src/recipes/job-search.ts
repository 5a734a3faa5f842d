// Searches all queues below a path for one job, or for their failed jobs, and says which queue each is in.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { shownText } from '@tskeeper/protocol/basics'
import { parseJobHandle } from '@tskeeper/protocol/queues'
import { DelayQueue } from '@tskeeper/recipes'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { forEachConcurrently } from '../subtree/tree-walk.ts'
import { selectorOf } from './job-actions.ts'
import { explainedJobText, failedJobJson, failedJobText, failuresOf, foundJobJson, inGroupText } from './job-list.ts'
import type { QueueSearch } from './queue-list.ts'

export class JobSearch {
  private readonly top: string
  private readonly queues: readonly DelayQueue[]
  private readonly isJson: boolean
  private readonly environment: Environment
  /** A line for each part that the search has left out. */
  private readonly gaps: string[]

  constructor(client: ZooKeeper, top: string, { paths, gapText }: QueueSearch, isJson: boolean, environment: Environment) {
    this.top = top
    this.queues = paths.map((path) => new DelayQueue(client, path))
    this.isJson = isJson
    this.environment = environment
    this.gaps = gapText === '' ? [] : [gapText]
  }

  /** Prints the job of each queue that has one, because several can use the same key. Throws if none has. */
  async printJobs(word: string): Promise<void> {
    const selector = selectorOf(word)
    const texts = new Map<DelayQueue, string>()
    // A job's path names its queue.
    const candidates = this.queues.filter(({ path }) => parseJobHandle(path, selector) !== null)
    await forEachConcurrently(candidates, (queue) =>
      this.unlessForbidden(queue, async () => {
        const job = await queue.job(selector)
        if (job === null) return
        texts.set(queue, this.isJson ? jsonOf(queue, foundJobJson(job)) : await explainedJobText(queue, job, true))
      }),
    )
    this.environment.error(this.gaps.join(''))
    if (texts.size === 0) throw new CommandError(shownText(`No queue below ${this.top} has the job ${word}`))
    const hits = candidates.flatMap((queue) => texts.get(queue) ?? [])
    this.environment.out(this.isJson ? this.jsonHead('jobs') + hits.join(',') + this.jsonTail() : hits.join('\n'))
  }

  /** Prints each job as it is read, because all of them together may not fit in memory. */
  async printFailures(group: string | undefined): Promise<void> {
    const { environment, isJson } = this
    let count = 0
    if (isJson) environment.out(this.jsonHead('failures'))
    for (const queue of this.queues)
      await this.unlessForbidden(queue, async () => {
        for await (const job of failuresOf(queue, group)) {
          const separator = count === 0 ? '' : isJson ? ',' : '\n'
          environment.out(separator + (isJson ? jsonOf(queue, failedJobJson(job)) : failedJobText(job, queue.path).slice(1)))
          count += 1
        }
      })
    if (isJson) environment.out(this.jsonTail())
    else if (count === 0) environment.out(`No failed jobs${inGroupText(group)} below ${shownText(this.top)}\n`)
    environment.error(this.gaps.join(''))
  }

  /** One protected queue must not hide the jobs of the others. */
  private async unlessForbidden(queue: DelayQueue, search: () => Promise<void>): Promise<void> {
    try {
      await search()
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_AUTH')) throw error
      this.gaps.push(`The search left out jobs of ${shownText(queue.path)}, for lack of permission.\n`)
    }
  }

  private jsonHead(list: string): string {
    return `{"path":${shownText(JSON.stringify(this.top))},"${list}":[`
  }

  private jsonTail(): string {
    return `],"isIncomplete":${this.gaps.length > 0}}\n`
  }
}

function jsonOf(queue: DelayQueue, job: object): string {
  return shownText(JSON.stringify({ queue: queue.path, ...job }))
}
