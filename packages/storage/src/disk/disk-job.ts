// A job is a sequence of file calls, written once as a generator. Startup code or a tool runs it with `runBlocking`, which blocks. A
// running server runs it with `runNonBlocking`, so that a slow disk delays only the job. Promises would do only the second, and the
// simulator could not order them.

import { asError } from '@tskeeper/protocol/basics'
import type { BackgroundIo, Disk, DiskFile, Done } from './disk.ts'

/** One file system call, in its blocking and its asynchronous form. */
export interface DiskCall<T = unknown> {
  now(): T
  later(done: Done<T>): void
}

export type DiskJob<T = void> = Generator<DiskCall, T, unknown>

type ArgumentsOf<Method> = Method extends (...args: infer Arguments) => unknown ? Arguments : never
type ResultOf<Method> = Method extends (...args: never[]) => infer Result ? Result : undefined

export function* performDiskCall<T>(call: DiskCall<T>): DiskJob<T> {
  return (yield call) as T
}

/**
 * Calls a blocking method of a disk, a file or a pin from a job: `const names = yield* io(disk, 'list', directory)`. A missing
 * optional method gives undefined. Anything can happen meanwhile, so check afterwards what the job assumes.
 */
export function io<Target extends BackgroundIo, Name extends keyof Target & string>(
  target: Target,
  method: Name,
  ...args: ArgumentsOf<Target[Name]>
): DiskJob<ResultOf<Target[Name]>> {
  const now = (): unknown => invokeMethodByName(target, method, args)
  const later = (done: Done): void => {
    const twin = ASYNC_COUNTERPARTS[method]
    if (twin !== undefined) invokeMethodByName(target, twin, [...args, done])
    else if (target.later !== undefined && target[method] !== undefined) target.later(method, args, done)
    else done(null, now())
  }
  return performDiskCall({ now, later }) as DiskJob<ResultOf<Target[Name]>>
}

/** Maps blocking methods to the asynchronous counterparts that every disk has. */
const ASYNC_COUNTERPARTS: Readonly<Record<string, keyof Disk | keyof DiskFile>> = {
  write: 'writeLater',
  datasyncNow: 'datasync',
  syncDirectory: 'syncDirectoryLater',
}

/** Calls a method by its name, if it exists. */
export function invokeMethodByName(target: object, method: string, args: readonly unknown[]): unknown {
  return (target as Record<string, (...args: unknown[]) => unknown>)[method]?.(...args)
}

export function runBlocking<T>(job: DiskJob<T>): T {
  let step = job.next()
  while (!step.done) {
    let result: unknown
    try {
      result = step.value.now()
    } catch (error) {
      step = job.throw(error)
      continue
    }
    step = job.next(result)
  }
  return step.value
}

/**
 * Runs the job without blocking. `done` gets whatever it throws, and is called at once if the job never has to wait. `begin` decides
 * when each call begins.
 */
export function runNonBlocking<T>(
  job: DiskJob<T>,
  done: Done<T>,
  begin = (call: DiskCall, onResult: Done): void => call.later(onResult),
): void {
  const results: Parameters<Done>[] = []
  let isRunning = false
  // Loop instead of recursing, because a long job whose calls complete synchronously would overflow the stack.
  const onResult: Done = (...given) => {
    results.push(given)
    if (isRunning) return
    isRunning = true
    for (let next = results.pop(); next !== undefined; next = results.pop()) {
      let step: IteratorResult<DiskCall, T>
      try {
        step = next[0] === null ? job.next(next[1]) : job.throw(next[0])
      } catch (error) {
        return done(asError(error))
      }
      if (step.done) return done(null, step.value)
      try {
        begin(step.value, onResult)
      } catch (error) {
        results.push([asError(error)])
      }
    }
    isRunning = false
  }
  onResult(null)
}

/** Runs independent jobs concurrently, as one call. A job that fails gives null. */
export function concurrently<Results extends readonly unknown[]>(
  ...jobs: { [Index in keyof Results]: DiskJob<Results[Index]> }
): DiskJob<{ [Index in keyof Results]: Results[Index] | null }> {
  const later = (done: Done): void => {
    const results: unknown[] = []
    let remaining = jobs.length
    for (const [index, job] of jobs.entries())
      runNonBlocking(nullOnError(job), (_error, result) => {
        results[index] = result
        if (--remaining === 0) done(null, results)
      })
  }
  return performDiskCall<unknown>({ now: () => jobs.map((job) => runBlocking(nullOnError(job))), later }) as DiskJob<Results>
}

/** Runs a job, and returns null if it throws. */
export function* nullOnError<T>(job: DiskJob<T>): DiskJob<T | null> {
  try {
    return yield* job
  } catch {
    return null
  }
}
