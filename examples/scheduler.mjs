// A scheduler. Every two seconds one instance plans a bill for each customer, and all instances work on the bills. Start several,
// and kill one: no period and no bill is lost. Ctrl-C lets the running jobs finish.
//
//   node examples/scheduler.mjs

import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'tskeeper/client'
import { FifoQueue, ScheduledJob, textCodec } from 'tskeeper/recipes'

const { SERVERS = '127.0.0.1:2181', SESSION_MS = 5_000, WORK_MS = 500 } = process.env
const zk = await connect(SERVERS, { renewSession: true, sessionTimeoutMs: Number(SESSION_MS) })
const shutdown = new AbortController()
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => shutdown.abort())

const bills = new FifoQueue(zk, '/billing/bills', { codec: textCodec, attemptsMax: 5 })
const periods = new ScheduledJob(zk, '/billing/periods', { schedule: 2_000, missed: 'make-up' })

async function plan({ time, signal }) {
  for (const customer of ['ann', 'ben', 'eve']) {
    const bill = `${customer} ${time.toISOString()}`
    // An interrupted period runs again. The key keeps it from adding a bill that is still in the queue.
    await bills.put(bill, { deduplicationKey: bill, signal })
  }
  console.log(`planned ${time.toISOString()}`)
}

async function work(bill, { signal }) {
  console.log(`begins ${bill}`)
  await sleep(Number(WORK_MS), null, { signal })
  console.log(`finished ${bill}`)
}

await Promise.all([
  periods.run(plan, { signal: shutdown.signal }),
  bills.process(work, { concurrency: 2, timeoutMs: 60_000, signal: shutdown.signal }),
])
await zk.close()
