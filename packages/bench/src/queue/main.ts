/** `npm run bench -- queue`: the figures of the queue and the lock. packages/bench/README.md describes the method. */
import { loadavg } from 'node:os'
import { basename, resolve } from 'node:path'
import { choiceOption, integerAtLeast, numberAtLeast, numberOption, readCommandLine } from '@tskeeper/harness/command-line'
import { tableWithHeading } from '../compare/comparison-report.ts'
import { createScratchDirectory } from '../compare/scratch-directory.ts'
import { printLockRates } from './measure-locks.ts'
import { MILLION_HEADS, measureMillion } from './measure-million.ts'
import { coldWorkerLoad, type Load, measureRates, producerLoad, rateHeadsOf, type Side, workerLoad } from './measure-rates.ts'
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
                       locks        the rates of locks
                       million      a large backlog on three members: a failover, lookups, a pause, and emptying it
  --workers N,...    the numbers of workers (1,10,50)
  --producers N,...  the numbers of producers (1,8)
  --backlogs N,...   the numbers of jobs that wait below the measured ones (2000)
  --handler-ms N     the handler of queue reads its signal and waits this long; with 0 it is empty (0)
  --members N        the servers of all parts but locks and million; Redis always has one (1)
  --seconds N        how long a run of cold lasts (3)
  --jobs N           the backlog of million (1000000)
  --repeat N         runs for each figure, of which the median counts (7)
  --warm-up N        earlier runs, which do not count; cold has none (3)
  --against FOLDER   alternates with the server and the libraries of another built checkout; not for locks and million
  --bullmq FOLDER    alternates with BullMQ, from a folder with the packages bullmq and ioredis; needs redis-server
  --redis FOLDER     also measures Redis's lock, from a folder with redis-semaphore and ioredis; needs redis-server`

const PARTS = ['queue', 'signal', 'cold', 'puts', 'keyed-puts', 'locks', 'million'] as const
const SIGNAL = { workers: 10, handlerMs: 5 }

const text = { type: 'string' } as const
const options = {
  only: text,
  workers: text,
  producers: text,
  backlogs: text,
  'handler-ms': text,
  members: text,
  seconds: text,
  jobs: text,
  against: text,
  repeat: text,
  'warm-up': text,
  bullmq: text,
  redis: text,
}
const plan = readCommandLine(USAGE, { options }, ({ values }) => ({
  only: values.only?.split(',').map((only) => choiceOption({ only }, 'only', null, PARTS)) ?? null,
  workerCounts: numbersOf('workers', values.workers ?? '1,10,50', 1),
  producerCounts: numbersOf('producers', values.producers ?? '1,8', 1),
  backlogs: numbersOf('backlogs', values.backlogs ?? '2000', 1_000),
  handlerMs: numberOption(values, 'handler-ms', 0, integerAtLeast(0)),
  members: numberOption(values, 'members', 1, integerAtLeast(1)),
  jobs: numberOption(values, 'jobs', 1_000_000, integerAtLeast(20_000)),
  repeats: numberOption(values, 'repeat', 7, integerAtLeast(1)),
  warmUps: numberOption(values, 'warm-up', 3, integerAtLeast(0)),
  seconds: numberOption(values, 'seconds', 3, numberAtLeast(0.1)),
  against: values.against === undefined ? null : resolve(values.against),
  bullmq: values.bullmq ?? null,
  redis: values.redis ?? null,
}))
const scratch = createScratchDirectory('bench-queue')

function numbersOf(name: string, list: string, min: number): number[] {
  return list.split(',').map((each) => numberOption({ [name]: each }, name, 0, integerAtLeast(min)))
}

async function startSide(stack: AsyncDisposableStack, label: string, checkout?: string): Promise<Side> {
  const { members } = plan
  const servers = await (members === 1 ? startServer(stack, scratch, checkout) : startEnsemble(stack, scratch, members, checkout))
  return { address: servers.address, groupIds: servers.groupIds, label, checkout, name: 'queue', bullmq: null }
}

/** Each row has new servers, so that it does not depend on the rows before it. */
async function printRates(
  title: string,
  clients: string,
  counts: readonly number[],
  loadOf: (count: number, backlog: number) => Load,
  warmUps: number = plan.warmUps,
): Promise<void> {
  const { backlogs, members, against, bullmq, repeats } = plan
  const rows: string[][] = []
  for (const backlog of backlogs) {
    for (const count of counts) {
      await using stack = new AsyncDisposableStack()
      const sides = [await startSide(stack, 'tskeeper')]
      if (against !== null) sides.push(await startSide(stack, basename(against), against))
      if (bullmq !== null) sides.push({ ...(await startRedis(stack, scratch)), label: 'BullMQ', name: 'queue', bullmq })
      const lines = await measureRates(`${clients}: ${count}`, loadOf(count, backlog), sides, { repeats, warmUps })
      for (const cells of lines) rows.push([backlog.toLocaleString('en'), String(count), ...cells])
    }
  }
  const peers = [...(against === null ? [] : [basename(against)]), ...(bullmq === null ? [] : ['BullMQ'])]
  const heads = ['waiting jobs', clients, ...rateHeadsOf(peers)]
  console.log(`${tableWithHeading(`${title}, on ${members === 1 ? 'one server' : `${members} members`}`, heads, rows)}\n`)
}

async function printPart(part: (typeof PARTS)[number]): Promise<void> {
  await using stack = new AsyncDisposableStack()
  if (part === 'queue' || part === 'signal') {
    const handlerMs = part === 'signal' ? SIGNAL.handlerMs : plan.handlerMs
    const counts = part === 'signal' ? [SIGNAL.workers] : plan.workerCounts
    const title = handlerMs === 0 ? 'Jobs with an empty handler' : `Jobs of ${handlerMs} ms that read their signal`
    await printRates(title, 'workers', counts, (count, backlog) => workerLoad(count, { backlog, handlerMs }))
  } else if (part === 'cold') {
    const { seconds } = plan
    const loadOf = (count: number, backlog: number): Load => coldWorkerLoad(count, { backlog, seconds })
    await printRates(`Empty jobs in the workers' first ${seconds} s`, 'workers', plan.workerCounts, loadOf, 0)
  } else if (part === 'locks') {
    const server = await startServer(stack, scratch)
    const peer = plan.redis === null ? null : { ...(await startRedis(stack, scratch)), folder: plan.redis }
    await printLockRates(server, plan.repeats, peer)
  } else if (part === 'million') {
    const rows = await measureMillion(await startEnsemble(stack, scratch, 3), plan.jobs)
    console.log(`${tableWithHeading('A large backlog, on 3 members', MILLION_HEADS, rows)}\n`)
  } else {
    const hasKeys = part === 'keyed-puts'
    await printRates(hasKeys ? 'Puts with keys' : 'Puts', 'producers', plan.producerCounts, (count, backlog) =>
      producerLoad(count, { backlog, hasKeys }),
    )
  }
}

for (const part of PARTS) if (plan.only === null ? part !== 'million' : plan.only.includes(part)) await printPart(part)
console.log(`load average: ${loadavg()[0]}`)
