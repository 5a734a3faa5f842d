// A small application. Customers create nodes below /tasks. The master moves each task to a worker's folder below /assign, and that worker
// moves it to /done. Each move is one transaction, so a task is always in exactly one place.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { LeaderLatch } from '@tskeeper/recipes'

const WORK_MS = 400

export interface MasterWorkerContext {
  readonly zk: ZooKeeper
  readonly name: string
  readonly say: (text: string) => void
  /** Shows the program's role in the diagram. */
  readonly become: (part: string) => void
}

export async function runMaster({ zk, name, say, become }: MasterWorkerContext): Promise<void> {
  const latch = new LeaderLatch(zk, '/master', { id: name })
  become('standby')
  for await (const state of latch.states()) {
    if (state.type === 'ended') throw state.cause
    if (state.type === 'waiting') continue
    const { signal } = state.leadership
    become('master')
    say('becomes the master')
    try {
      for (const path of ['/tasks', '/done', '/workers']) await ensure(zk, path)
      await assignTasks(zk, signal, say)
    } catch (error) {
      if (!signal.aborted) throw error
    }
    become('standby')
    say('is no longer the master')
  }
}

async function assignTasks(zk: ZooKeeper, signal: AbortSignal, say: MasterWorkerContext['say']): Promise<void> {
  for await (const { value } of zk.observeChildren('/tasks', { signal })) {
    for (const task of value?.children.sort() ?? []) {
      const workers = await someWorkers(zk, signal)
      const worker = workers[(await zk.children('/done', { signal })).length % workers.length]
      if (await move(zk, `/tasks/${task}`, `/assign/${worker}/${task}`, '')) say(`assigns ${task} to worker ${worker}`)
    }
  }
}

async function someWorkers(zk: ZooKeeper, signal: AbortSignal): Promise<string[]> {
  for await (const { value } of zk.observeChildren('/workers', { signal })) if (value?.children[0]) return value.children.sort()
  throw signal.reason
}

export async function runWorker({ zk, name, say, become }: MasterWorkerContext): Promise<void> {
  await ensure(zk, `/assign/${name}`)
  await zk.create(`/workers/${name}`, '', { mode: 'ephemeral', withParents: true })
  become('worker')
  say('is ready for work')
  for await (const { value } of zk.observeChildren(`/assign/${name}`)) {
    for (const task of value?.children.sort() ?? []) {
      await new Promise<void>((resolve) => zk.runtime.timers.after(WORK_MS, resolve))
      if (await move(zk, `/assign/${name}/${task}`, `/done/${task}`, name)) say(`has finished ${task}`)
    }
  }
}

async function ensure(zk: ZooKeeper, path: string): Promise<void> {
  if ((await zk.exists(path)) === null) await zk.put(path, '', { withParents: true })
}

/** Returns false if another client has moved the task, or has used its name before. */
async function move(zk: ZooKeeper, from: string, to: string, data: string): Promise<boolean> {
  const isTaken = (error: unknown): boolean => isZooKeeperError(error, 'NO_NODE') || isZooKeeperError(error, 'NODE_EXISTS')
  const moving = zk.transaction().delete(from).create(to, data).commit()
  return moving.then(Boolean, (error: unknown) => (isTaken(error) ? false : Promise.reject(error)))
}
