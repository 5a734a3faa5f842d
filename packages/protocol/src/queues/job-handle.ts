// The ways to name a job. Every method of a queue and every action of `tskeeper queue` accepts the same ones.

import { DEAD_LETTER_DIRECTORY, ENTRIES_DIRECTORY, isJobId, type JobName, parseJobName } from '../layouts/queue.ts'
import { baseName } from '../paths.ts'

export type JobHandle =
  | { readonly by: 'id'; readonly id: string }
  | { readonly by: 'key'; readonly key: string }
  /** A path that the job has or had. `queue` is its queue, or the queue of its failed jobs. */
  | { readonly by: 'path'; readonly queue: string; readonly job: JobName }

/** Null unless `selector` is a key, an id, or the path of a job of `queue`, which may have failed. */
export function parseJobHandle(queue: string, selector: string | { readonly deduplicationKey: string }): JobHandle | null {
  if (typeof selector !== 'string') return { by: 'key', key: selector.deduplicationKey }
  // Some databases return a UUID in upper case. The id of one of kazoo's jobs is its name, whose case matters.
  const id = [selector, selector.toLowerCase()].find(isJobId)
  if (id !== undefined) return { by: 'id', id }
  const name = baseName(selector)
  const holder = [queue, `${queue}/${DEAD_LETTER_DIRECTORY}`].find((each) => selector === `${each}/${ENTRIES_DIRECTORY}/${name}`)
  const job = parseJobName(name)
  return holder === undefined || job === null ? null : { by: 'path', queue: holder, job }
}
