// Spreads tasks over processes. Each gets one task at a time, so that no processor is idle.

import { type ChildProcess, fork } from 'node:child_process'

export type WorkerTaskRunner<Task, Result> = (task: Task) => Promise<Result>

/** A program that calls `serveWorkerTasks`. */
export interface WorkerProgram {
  readonly path: string
  readonly arguments: readonly string[]
}

export interface WorkerOptions {
  /** The number of parallel processes; 1 uses this process. */
  readonly jobs: number
  readonly program: WorkerProgram
}

/** Runs one task at a time in a child process, which it starts when it has none. */
export class WorkerProcess<Task extends object, Result> {
  private readonly program: WorkerProgram
  private child: ChildProcess | null = null

  constructor(program: WorkerProgram) {
    this.program = program
  }

  /** Rejects if the process exits before it replies. */
  run(task: Task): Promise<Result> {
    if (this.child?.connected !== true) this.child = fork(this.program.path, [...this.program.arguments])
    const { child } = this
    return new Promise((resolve, reject) => {
      const ended = (code: number | null, signal: string | null): void => {
        this.child = null
        reject(new Error(`the worker process for ${JSON.stringify(task)} exited with ${signal ?? `code ${code}`}`))
      }
      child.once('exit', ended)
      child.once('message', (message) => {
        child.off('exit', ended)
        resolve(message as Result)
      })
      // Sending fails only if the process is gone, which `ended` reports.
      child.send(task, () => {})
    })
  }

  stop(): void {
    if (this.child?.connected === true) this.child.disconnect()
    this.child = null
  }
}

/** Calls `work` once for each process, with a function that runs a task there. */
export async function withWorkers<Task extends object, Result>(
  { jobs, program }: WorkerOptions,
  runHere: WorkerTaskRunner<Task, Result>,
  work: (run: WorkerTaskRunner<Task, Result>) => Promise<void>,
): Promise<void> {
  if (jobs <= 1) return work(runHere)
  const workers = Array.from({ length: jobs }, () => new WorkerProcess<Task, Result>(program))
  try {
    await Promise.all(workers.map((worker) => work((task) => worker.run(task))))
  } finally {
    for (const worker of workers) worker.stop()
  }
}

/** Runs tasks for the parent process until the parent disconnects. */
export function serveWorkerTasks<Task, Result>(run: WorkerTaskRunner<Task, Result>): void {
  const serve = async (task: Task): Promise<void> => {
    // The process exits if the task awaits something that can never happen. Otherwise the parent would wait forever.
    process.channel?.unref()
    const result = await run(task)
    process.channel?.ref()
    if (process.connected) process.send?.(result)
  }
  process.on('message', (task) => void serve(task as Task))
  process.on('disconnect', () => process.exit())
}
