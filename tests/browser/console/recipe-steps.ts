// The step that looks at the nodes of recipes.

import assert from 'node:assert/strict'
import { connect } from '@tskeeper/client'
import { hexText } from '@tskeeper/protocol/basics'
import { DelayQueue, LeaderLatch, Partitioner, ReadWriteLock, ScheduledJob, Semaphore, ServiceRegistry } from '@tskeeper/recipes'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { until } from '../../support/waiting.ts'
import type { Stage } from './stage.ts'

const MARKUP = '<img src=x onerror=alert(1)>\u202e'

export async function recipes(stage: Stage): Promise<void> {
  const { page, ensemble } = stage
  const proxy = await TcpProxy.start(ensemble.portsOf(2).client)
  await using first = await connect(`127.0.0.1:${proxy.port}`, { name: 'billing-7f9c', sessionTimeoutMs: 120_000 })
  await using second = await connect(`127.0.0.1:${ensemble.portsOf(1).client}`, { name: MARKUP })
  const view = async (path: string, title: string) => {
    await second.sync('/')
    await stage.open(`#/tree/recipes/${path}`)
    return page.getByRole('region', { name: title, exact: true })
  }

  await using latch = new LeaderLatch(first, '/recipes/leader')
  await latch.whenLeading()
  const election = await view('leader', 'Election')
  await election.getByText('1 leader, 0 waiting').waitFor()
  await using _next = new LeaderLatch(second, '/recipes/leader')
  await election.getByText('1 leader, 1 waiting').waitFor()
  await election.getByRole('row', { name: /leads.*billing-7f9c.*127\.0\.0\.1:\d+.*server 2/ }).waitFor()
  await election.getByText('<img src=x onerror=alert(1)>').waitFor()
  assert.equal(await election.locator('img').count(), 0)
  await stage.checkWidths('election')
  await election.getByRole('link', { name: hexText(first.sessionId) }).click()
  await page.getByRole('heading', { name: `Session ${hexText(first.sessionId)}` }).waitFor()
  await latch.close()

  const semaphore = new Semaphore(second, '/recipes/printers', { permitsMax: 2, data: 'office' })
  await semaphore.acquire({ permits: 2 })
  semaphore.acquire().catch(() => undefined)
  await (await view('printers', 'Semaphore')).getByText('2 taken permits, 1 waiting').waitFor()
  await stage.checkWidths('semaphore')

  const stop = new AbortController()
  let isOwned = false
  const shards = Array.from({ length: 12 }, (_, index) => `inbox-${index}`)
  const runs = [first, second].map((zk, index) =>
    new Partitioner(zk, '/recipes/inboxes', shards, { id: `host-${index}` }).run(() => void (isOwned = true), {
      signal: stop.signal,
    }),
  )
  await until(() => isOwned)
  const partitioner = await view('inboxes', 'Partitioner')
  for (const id of ['host-0', 'host-1'])
    await partitioner.getByRole('row', { name: new RegExp(`${id}.*127(.*inbox-){6}`) }).waitFor()
  await stage.checkWidths('partitioner')
  runs.push(
    new ScheduledJob(second, '/recipes/reports', { schedule: (after) => after.getTime() + 3_600_000 }).run(() => {}, {
      signal: stop.signal,
    }),
  )
  await until(async () => (await second.exists('/recipes/reports/record')) !== null)
  await (await view('reports/lock', 'Schedule')).getByText('0 waiting to take over, next period in').waitFor()
  stop.abort()
  await Promise.all(runs)

  const queue = new DelayQueue(second, "/recipes/Bob's mails")
  for (const delayMs of [0, 0, 0, 0, 3_600_000]) await queue.put('job', { delayMs })
  await (await queue.take()).fail({ reason: `${MARKUP} ${'refused '.repeat(40)}` })
  await queue.take()
  const jobs = await view("Bob's%20mails", 'Queue')
  await jobs.getByText(/Waiting2Running1Delayed1Failed1/).waitFor()
  await jobs.getByRole('row', { name: new RegExp(`${hexText(second.sessionId)}.*127.*server 1`) }).waitFor()
  await jobs.getByRole('row', { name: /<img src=x.*U\+202E.*refused/ }).waitFor()
  assert.equal(await jobs.locator('img').count(), 0)
  await jobs.getByText(String.raw`tskeeper queue '/recipes/Bob'\''s mails' --requeue all`).waitFor()
  await jobs.getByRole('row', { name: /<img src=x.*U\+202E.*server 1/ }).waitFor()
  await stage.checkWidths('queue')

  const payloads = [`${MARKUP}\n</td>`, 'W'.repeat(100_000), new Uint8Array([0, 255]), '', `Z${'\u0351'.repeat(150)}`]
  for (const payload of payloads) await queue.put(payload, { delayMs: 0 })
  await Promise.all(Array.from({ length: 45 }, (_, index) => queue.put(`{"to":"user-${index}@example.com"}`, { delayMs: 0 })))
  await queue.pause()
  await queue.setLimits({ runningMax: 5, rate: { count: 100, windowMs: 60_000 } })
  await jobs.getByText('Workers take no jobs').waitFor()
  await jobs.getByText(/all workers together: 5 running, 100 per (1 min|60 s)/).waitFor()
  await jobs.getByRole('group').getByText('Waiting').click()
  for (const name of [/<img src=x.*U\+202E.*<\/td>/, /W{200} ?… 98 KiB/, /binary, 2 B/])
    await jobs.getByRole('row', { name }).waitFor()
  assert.deepEqual([await jobs.locator('img').count(), await jobs.locator('tbody tr').count()], [0, 50])
  await stage.checkWidths('queue-waiting')
  await jobs.getByRole('button', { name: 'Next' }).click()
  await jobs.getByText('user-44@').waitFor()
  assert.equal(await jobs.locator('tbody tr').count(), 2)
  await jobs.getByRole('button', { name: 'Previous' }).click()
  await jobs.getByText('user-0@').waitFor()
  await jobs.getByRole('group').getByText('Delayed').click()
  await jobs.getByRole('row', { name: /job in (59 min|1 h)/ }).waitFor()
  await jobs.getByRole('group').getByText('Running').click()
  await jobs.getByRole('row', { name: /job <img src=x.*server 1/ }).waitFor()
  await stage.checkWidths('queue-running')

  await new DelayQueue(second, '/recipes/eu/invoices').put('job', { delayMs: 0 })
  await stage.client.sync('/')
  await stage.open('#/tree/recipes')
  const queues = page.getByRole('region', { name: 'Queues' })
  await queues.getByRole('row', { name: /eu\/invoices 1 0 0 0/ }).waitFor()
  await queues
    .getByRole('row', { name: /Bob's mails paused 52 1 1 1 5 running/ })
    .getByRole('button')
    .click()
  assert.equal(
    await page.evaluate(() => navigator.clipboard.readText()),
    String.raw`tskeeper queue '/recipes/Bob'\''s mails' --resume --server 127.0.0.1:${ensemble.portsOf(1).client}`,
  )
  await stage.checkWidths('queues')

  const orders = new DelayQueue(second, '/recipes/orders')
  for (const group of [MARKUP, MARKUP, 'globex']) await orders.put('order', { delayMs: 0, group })
  await (await orders.take()).retry({ delayMs: 3_600_000, reason: `no stock ${MARKUP}` })
  const grouped = await view('orders?jobs=waiting', 'Queue')
  await grouped
    .getByRole('row', { name: /Held back by/ })
    .getByRole('link', { name: /<img src=x/ })
    .click()
  await grouped.getByRole('row', { name: /due in .*no stock <img src=x/ }).waitFor()
  assert.deepEqual([await grouped.locator('img').count(), await grouped.locator('tbody tr').count()], [0, 2])
  await stage.checkWidths('queue-group')
  await grouped.getByRole('searchbox', { name: 'Group' }).fill('globex')
  await grouped.getByRole('button', { name: 'Filter' }).click()
  await grouped.getByRole('row', { name: /Group globex/ }).waitFor()
  await grouped.getByRole('link', { name: 'All groups' }).click()
  await grouped.getByRole('group').getByText('Overview').waitFor()

  const registry = new ServiceRegistry(second, '/recipes/services')
  for (const address of ['10.0.0.7', MARKUP]) await registry.register('billing', { address, port: 8080, payload: null })
  const service = await view('services/billing', 'Service')
  await service.getByRole('link', { name: '10.0.0.7:8080' }).click()
  await page.getByRole('treeitem', { name: '10.0.0.7:8080' }).waitFor()
  await (await view('services/billing', 'Service')).getByRole('row', { name: /<img src=x.*:8080.*server 1/ }).waitFor()
  await stage.checkWidths('service')

  await new ReadWriteLock(first, '/recipes/catalogue').read.acquire()
  const writers = new ReadWriteLock(second, '/recipes/catalogue', { data: 'importer' }).write
  for (let count = 0; count < 60; count++) writers.acquire().catch(() => undefined)
  await proxy.close()
  const lock = await view('catalogue', 'Lock')
  await lock.getByRole('row', { name: /holds to read.*not connected/ }).waitFor()
  await lock.getByText('and 10 more').waitFor()
  await stage.checkWidths('lock')
  await second.close()
  await first.close({ deadlineMs: 100 })
  await stage.client.sync('/')
  await stage.client.delete('/recipes', { recursive: true })
}
