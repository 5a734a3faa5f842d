// Spreads tasks over processes. Each gets one task at a time, so that no processor is idle.

import { type ChildProcess, fork } from 'node:child_process'

export type WorkerTaskRunner<Task, Result> = (task: Task) => Promise<Result>

export interface WorkerOptions {
  /** The number of parallel processes; 1 uses this process. */
  readonly jobs: number
  /** A program that calls `serveWorkerTasks`. */
  readonly program: { readonly path: string; readonly arguments: readonly string[] }
}

/** Calls `work` once for each process, with a function that runs a task there. */
export async function withWorkers<Task extends object, Result>(
  { jobs, program }: WorkerOptions,
  runHere: WorkerTaskRunner<Task, Result>,
  work: (run: WorkerTaskRunner<Task, Result>) => Promise<void>,
): Promise<void> {
  if (jobs <= 1) return work(runHere)
  const children = Array.from({ length: jobs }, () => fork(program.path, [...program.arguments]))
  try {
    await Promise.all(children.map((child) => work((task) => runIn(child, task))))
  } finally {
    for (const child of children) if (child.connected) child.disconnect()
  }
}

function runIn<Result>(child: ChildProcess, task: object): Promise<Result> {
  return new Promise((resolve, reject) => {
    const ended = (code: number | null): void =>
      reject(new Error(`the worker process for ${JSON.stringify(task)} exited with code ${code}`))
    child.once('exit', ended)
    child.once('message', (message) => {
      child.off('exit', ended)
      resolve(message as Result)
    })
    child.send(task)
  })
}

/** Runs tasks for the parent process until the parent exits. */
export function serveWorkerTasks<Task, Result>(run: WorkerTaskRunner<Task, Result>): void {
  process.on('message', (task) => void run(task as Task).then((result) => process.connected && process.send?.(result)))
}
