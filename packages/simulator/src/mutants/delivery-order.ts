// Injected bugs that reorder the client's calls, results and events. The client's internal classes are private, so each bug adds a delay of
// some microtasks, or a retry, in its public API.

import { type WatchOptions, ZooKeeper } from '@tskeeper/client'
import { type Mutant, masked, methodMutant } from './mutant.ts'

/** A delay in microtasks, longer than the client postpones a watch event to let earlier results be delivered first. */
const LONG_DELAY = 40

export const DELIVERY_ORDER_MUTANTS: readonly Mutant[] = [
  masked(
    [/^clients keep the order: .* before that of get/],
    methodMutant(
      'event-overtakes-result',
      'a watch event reaches the program before the result of an earlier reply',
      [/^clients keep the order: .* (before its result|after the event of)/],
      ZooKeeper,
      'get',
      (original) =>
        function (this: object, ...call: never[]): unknown {
          return (original.apply(this, call) as Promise<unknown>).then((result) => microtasks(LONG_DELAY).then(() => result))
        },
    ),
  ),
  methodMutant(
    'state-after-results',
    'a change of state reaches the program after the results and rejections that follow from it',
    [/^clients keep the order: .* (before the change of state|while it is)/],
    ZooKeeper,
    'on',
    (original) =>
      function (this: object, name: string, listener: (value: unknown) => void): unknown {
        return original.call(this, name, (value: unknown) => void microtasks(1).then(() => listener(value)))
      },
  ),
  overtaken(
    'read-behind-fence-overtaken',
    'later calls overtake a linearizable read',
    [/^clients keep the order: .* (before that of get|reads the data of the later set)/],
    'get',
    (options) => options?.linearizable === true,
  ),
  masked(
    [/^clients keep the order: .* before that of get/],
    methodMutant(
      'resent-read-sees-later-write',
      'a client sends a read again although a later write of its session was applied',
      [/^clients keep the order: .* reads the data of the later set/],
      ZooKeeper,
      'get',
      (original) =>
        function (this: object, ...call: never[]): unknown {
          return (original.apply(this, call) as Promise<unknown>).catch((error: Error) =>
            error.message.includes('a later write') ? original.apply(this, call) : Promise.reject(error),
          )
        },
    ),
  ),
  overtaken(
    'auth-overtaken',
    'later calls overtake an addAuth',
    [/^clients keep the order: .* without the user of addAuth/],
    'addAuth',
  ),
  overtaken(
    'removal-takes-later-watch',
    'removeWatches removes a watch that a later call sets',
    [/^clients keep the order: .* to an earlier removeWatches/],
    'removeWatches',
  ),
]

function overtaken(
  name: string,
  description: string,
  breaks: Mutant['breaks'],
  method: string,
  isMeant = (_?: WatchOptions): boolean => true,
): Mutant {
  return methodMutant(
    name,
    description,
    breaks,
    ZooKeeper,
    method,
    (original) =>
      function (this: object, ...call: [path: string, options?: WatchOptions]): unknown {
        return isMeant(call[1]) ? microtasks(1).then(() => original.apply(this, call)) : original.apply(this, call)
      },
  )
}

async function microtasks(count: number): Promise<void> {
  for (let left = count; left > 0; left--) await Promise.resolve()
}
