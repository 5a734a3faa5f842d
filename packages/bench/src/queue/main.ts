/** `npm run bench -- queue`: the figures of the queue and the lock. packages/bench/README.md describes the method. */
import { loadavg } from 'node:os'
import { basename, resolve } from 'node:path'
import { choiceOption, integerAtLeast, numberAtLeast, numberOption, readCommandLine } from '@tskeeper/harness/command-line'
import { tableWithHeading } from '../compare/comparison-report.ts'
import { createScratchDirectory } from '../compare/scratch-directory.ts'
import { REPORTED_JOBS } from './client-roles.ts'
import { numberOf } from './job-ledger.ts'
import { callHeadsOf, measureCalls } from './measure-calls.ts'
import { CHOICE_HEADS, measureChoice } from './measure-choice.ts'
import { printLockRates } from './measure-locks.ts'
import { MILLION_HEADS, measureMillion } from './measure-million.ts'
import {
  coldWorkerLoad,
  groupLoad,
  type Load,
  measureRates,
  producerLoad,
  rateHeadsOf,
  type Side,
  workerLoad,
} from './measure-rates.ts'
import { startEnsemble, startRedis, startServer } from './servers.ts'

const USAGE = `usage: npm run bench -- queue [options]

Measures a queue with jobs of 100 bytes, and checks that each job runs once, with its own payload. Each worker and each producer
is a process with a concurrency of 32. The servers sync their logs. Each run is also reported on the standard error.

  --only PART,...    some of these parts (all but million):
                       queue        the rate of workers
                       signal       the same for 10 workers, with jobs of 5 ms that read their signal
                       cold         the first seconds of new workers, with a concurrency of 16 and payloads of 20 to 4,000 bytes
                       puts         the rate of producers, each with 32 puts at once
                       keyed-puts   the same, with a new deduplication key for each job
                       groups       10 workers on jobs in groups, against the same jobs without groups
                       choice       the time to choose jobs among few and many groups, without a server
                       calls        the latency of a lone call, and the rate of 64 at once
                       locks        the rates of locks
                       million      a large backlog on three members: a failover, lookups, a pause, and emptying it
  --workers N,...    the numbers of workers (1,10,50; for signal and groups 10)
  --producers N,...  the numbers of producers (1,8)
  --backlogs N,...   the numbers of jobs that wait below the measured ones (2000)
  --run-jobs N       the measured jobs or puts of a run, rounded up to a multiple of ${REPORTED_JOBS} (10000)
  --handler-ms N     the handler of queue and groups reads its signal and waits this long; with 0 it is empty (0)
  --members N        the servers of all parts but locks and million; Redis always has one (1)
  --seconds N        how long a run of cold lasts (3)
  --large N          the most groups, and the jobs of the large group, in groups and choice (100000)
  --jobs N           the backlog of million (1000000)
  --repeat N         runs for each figure, of which the median counts (7)
  --warm-up N        earlier runs, which do not count; cold has none (3)
  --against FOLDER   alternates with the server and the libraries of another built checkout;
                     not for groups, choice, calls and million
  --bullmq FOLDER    alternates with BullMQ, from a folder with the packages bullmq and ioredis; needs redis-server
  --redis FOLDER     also measures Redis's lock, from a folder with redis-semaphore and ioredis; needs redis-server`

const PARTS = ['queue', 'signal', 'cold', 'puts', 'keyed-puts', 'groups', 'choice', 'calls', 'locks', 'million'] as const
const WORKER_COUNTS = [1, 10, 50]
const SIGNAL = { workers: 10, handlerMs: 5 }
const GROUPS = { workers: 10, count: 1_000, backlog: 2_000 }

const text = { type: 'string' } as const
const options = {
  only: text,
  workers: text,
  producers: text,
  backlogs: text,
  'handler-ms': text,
  members: text,
  seconds: text,
  'run-jobs': text,
  large: text,
  jobs: text,
  against: text,
  repeat: text,
  'warm-up': text,
  bullmq: text,
  redis: text,
}
const plan = readCommandLine(USAGE, { options }, ({ values }) => ({
  only: values.only?.split(',').map((only) => choiceOption({ only }, 'only', null, PARTS)) ?? null,
  workerCounts: values.workers === undefined ? null : numbersOf('workers', values.workers, 1),
  producerCounts: numbersOf('producers', values.producers ?? '1,8', 1),
  backlogs: numbersOf('backlogs', values.backlogs ?? '2000', 1_000),
  handlerMs: numberOption(values, 'handler-ms', 0, integerAtLeast(0)),
  members: numberOption(values, 'members', 1, integerAtLeast(1)),
  runJobs: REPORTED_JOBS * Math.ceil(numberOption(values, 'run-jobs', 10_000, integerAtLeast(1)) / REPORTED_JOBS),
  large: numberOption(values, 'large', 100_000, integerAtLeast(2_000)),
  jobs: numberOption(values, 'jobs', 1_000_000, integerAtLeast(20_000)),
  repeats: numberOption(values, 'repeat', 7, integerAtLeast(1)),
  warmUps: numberOption(values, 'warm-up', 3, integerAtLeast(0)),
  seconds: numberOption(values, 'seconds', 3, numberAtLeast(0.1)),
  against: values.against === undefined ? null : resolve(values.against),
  bullmq: values.bullmq ?? null,
  redis: values.redis ?? null,
}))
const scratch = createScratchDirectory('bench-queue')
const servers = plan.members === 1 ? 'one server' : `${plan.members} members`

function numbersOf(name: string, list: string, min: number): number[] {
  return list.split(',').map((each) => numberOption({ [name]: each }, name, 0, integerAtLeast(min)))
}

async function startSide(stack: AsyncDisposableStack, label: string, checkout?: string): Promise<Side> {
  const { members } = plan
  const { address, groupIds } = await (members === 1
    ? startServer(stack, scratch, checkout)
    : startEnsemble(stack, scratch, members, checkout))
  return { address, groupIds, label, checkout, name: 'queue', bullmq: null }
}

async function startBullmqSide(stack: AsyncDisposableStack, bullmq: string): Promise<Side> {
  return { ...(await startRedis(stack, scratch)), label: 'BullMQ', name: 'queue', bullmq }
}

function printTable(title: string, heads: readonly string[], rows: readonly string[][]): void {
  console.log(`${tableWithHeading(title, heads, rows)}\n`)
}

/** Each row has new servers, so that it does not depend on the rows before it. */
async function printRates(
  title: string,
  clients: string,
  counts: readonly number[],
  loadOf: (count: number, backlog: number) => Load,
  warmUps: number = plan.warmUps,
): Promise<void> {
  const { backlogs, against, bullmq, repeats } = plan
  const rows: string[][] = []
  for (const backlog of backlogs) {
    for (const count of counts) {
      await using stack = new AsyncDisposableStack()
      const sides = [await startSide(stack, 'tskeeper')]
      if (against !== null) sides.push(await startSide(stack, basename(against), against))
      if (bullmq !== null) sides.push(await startBullmqSide(stack, bullmq))
      const lines = await measureRates(`${clients}: ${count}`, loadOf(count, backlog), sides, { repeats, warmUps })
      for (const cells of lines) rows.push([backlog.toLocaleString('en'), String(count), ...cells])
    }
  }
  const peers = [...(against === null ? [] : [basename(against)]), ...(bullmq === null ? [] : ['BullMQ'])]
  const heads = ['waiting jobs', clients, ...rateHeadsOf(peers)]
  printTable(`${title}, on ${servers}`, heads, rows)
}

async function printGroupRates(workerCount: number): Promise<void> {
  const { large } = plan
  const groupings = [
    { title: '1,000', backlog: GROUPS.backlog, groupOf: (number: number) => number % GROUPS.count },
    { title: large.toLocaleString('en'), backlog: large, groupOf: (number: number) => number % large },
    {
      title: `one of ${large.toLocaleString('en')} jobs, ahead of 1,000 small ones`,
      backlog: large + GROUPS.backlog,
      groupOf: (number: number) => (number < large ? 'large' : number % GROUPS.count),
    },
  ]
  const rows: string[][] = []
  for (const { title, backlog, groupOf } of groupings) {
    await using stack = new AsyncDisposableStack()
    const grouped: Side = { ...(await startSide(stack, 'with groups')), groupOf: (payload) => String(groupOf(numberOf(payload))) }
    const sides = [grouped, await startSide(stack, 'without groups')]
    const lines = await measureRates(`groups: ${title}`, groupLoad(workerCount, { ...plan, backlog }), sides, plan)
    for (const cells of lines) rows.push([title, ...cells])
  }
  printTable(`Groups with ${workerCount} workers, on ${servers}`, ['groups', ...rateHeadsOf(['no groups'])], rows)
}

async function printPart(part: (typeof PARTS)[number]): Promise<void> {
  await using stack = new AsyncDisposableStack()
  if (part === 'queue' || part === 'signal') {
    const handlerMs = part === 'signal' ? SIGNAL.handlerMs : plan.handlerMs
    const counts = plan.workerCounts ?? (part === 'signal' ? [SIGNAL.workers] : WORKER_COUNTS)
    const title = handlerMs === 0 ? 'Jobs with an empty handler' : `Jobs of ${handlerMs} ms that read their signal`
    await printRates(title, 'workers', counts, (count, backlog) => workerLoad(count, { ...plan, backlog, handlerMs }))
  } else if (part === 'cold') {
    const { seconds } = plan
    const loadOf = (count: number, backlog: number): Load => coldWorkerLoad(count, { ...plan, backlog })
    await printRates(`Empty jobs in the workers' first ${seconds} s`, 'workers', plan.workerCounts ?? WORKER_COUNTS, loadOf, 0)
  } else if (part === 'groups') {
    for (const count of plan.workerCounts ?? [GROUPS.workers]) await printGroupRates(count)
  } else if (part === 'choice') {
    printTable(`Choosing among ${plan.large.toLocaleString('en')} jobs`, CHOICE_HEADS, measureChoice(plan.large, plan))
  } else if (part === 'calls') {
    const sides = [await startSide(stack, 'tskeeper')]
    if (plan.bullmq !== null) sides.push(await startBullmqSide(stack, plan.bullmq))
    printTable(`Calls with one worker, on ${servers}`, callHeadsOf(sides), await measureCalls(sides, plan))
  } else if (part === 'locks') {
    const server = await startServer(stack, scratch)
    const peer = plan.redis === null ? null : { ...(await startRedis(stack, scratch)), folder: plan.redis }
    const other =
      plan.against === null ? null : { server: await startServer(stack, scratch, plan.against), checkout: plan.against }
    await printLockRates(server, plan.repeats, peer, other)
  } else if (part === 'million') {
    const rows = await measureMillion(await startEnsemble(stack, scratch, 3), plan.jobs)
    printTable('A large backlog, on 3 members', MILLION_HEADS, rows)
  } else {
    const hasKeys = part === 'keyed-puts'
    await printRates(hasKeys ? 'Puts with keys' : 'Puts', 'producers', plan.producerCounts, (count, backlog) =>
      producerLoad(count, { ...plan, backlog, hasKeys }),
    )
  }
}

for (const part of PARTS) if (plan.only === null ? part !== 'million' : plan.only.includes(part)) await printPart(part)
console.log(`load average: ${loadavg()[0]}`)
