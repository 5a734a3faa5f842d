// Tests in a real browser that the console shows the current state, and keeps the user's input, while nodes change and members fail.

import { connect, type ZooKeeper } from '@tskeeper/client'
import { hexText } from '@tskeeper/protocol/basics'
import { FifoQueue, LeaderLatch, Lock, Semaphore, ServiceRegistry } from '@tskeeper/recipes'
import type { TimelineReply } from '@tskeeper/server/internal/admin/console/api'
import type { Locator } from 'playwright-core'
import { afterEach, aroundAll, expect, test } from 'vitest'
import { until } from '../../support/waiting.ts'
import { AXE, adminPort, launchBrowser, NARROW, PASSWORD, planEnsemble, Stage, WIDE } from './stage.ts'

const MISTAKES = { enforceQuota: 'yes', forceSync: 'false', snapCount: 1, snapCuont: 5, 'ssl.keyStore.password': 'hush' }

let stage: Stage

aroundAll(async (runTests) => {
  await using ensemble = await planEnsemble({ ...MISTAKES, tickTime: 2000, maxCnxns: '700\nmaxCnxns=900' })
  await Promise.all(ensemble.ids.map((id) => ensemble.launch(id)))
  await ensemble.whenServing()
  await using client = await connectOps(ensemble.portsOf(1).client)
  await client.create('/vault', '', { acl: [{ scheme: 'auth', id: '', perms: 31 }] })
  await using browser = await launchBrowser()
  const page = await (await browser.newContext({ viewport: WIDE, reducedMotion: 'reduce' })).newPage()
  stage = new Stage(ensemble, client, page, process.env['TSKEEPER_SCREENSHOTS'])
  await page.goto(`${stage.consoleUrl}#token=${PASSWORD}`)
  await page.evaluate(AXE)
  await page.getByRole('heading', { name: 'All 3 voters are up' }).waitFor()
  await runTests()
})

afterEach(() => {
  expect(stage.complaints).toEqual([])
})

function connectOps(port: number): Promise<ZooKeeper> {
  return connect(`127.0.0.1:${port}`, {
    auth: [{ scheme: 'digest', auth: 'ops:secret' }],
    name: 'billing',
    sessionTimeoutMs: 120_000,
  })
}

test('the configuration has the values in effect, with units, and lists the ignored lines', async () => {
  const { page } = stage
  await stage.open('#/configuration')
  const valueOf = async (key: string): Promise<string | undefined> => {
    const row = page.locator('.settings > div').filter({ has: page.locator('dt').getByText(key, { exact: true }) })
    return (await row.locator('dd').first().textContent())?.trim()
  }
  const expected = {
    enforceQuota: 'false written as yes',
    forceSync: 'yes written as false',
    snapCount: '2 transactions written as 1',
    minSessionTimeout: '4000 ms',
    syncLimit: '20 ticks = 40000 ms',
    clientPort: String(stage.ensemble.portsOf(1).client),
  }
  for (const [key, value] of Object.entries(expected)) expect([key, await valueOf(key)]).toEqual([key, value])
  await page.getByRole('region', { name: 'Ignored' }).getByText('snapCuont').waitFor()
  await page.getByRole('region', { name: 'Ignored' }).getByText('maxCnxns=700').waitFor()
  expect(await page.content()).not.toContain('hush')
  await stage.checkWidths('configuration-mistakes')
  await page.getByLabel('Find').fill('zookeeper.snapCount')
  await page.locator('dt').getByText('syncLimit', { exact: true }).waitFor({ state: 'detached' })
  expect(await valueOf('snapCount')).toBe(expected.snapCount)
})

test('the tree follows changes beside the selected node, and "More…" repeats no row', async () => {
  const { page, client } = stage
  const names = Array.from({ length: 350 }, (_, index) => `row-${String(index).padStart(3, '0')}`)
  await client.create('/rows')
  await Promise.all(names.map((name) => client.create(`/rows/${name}`)))
  await stage.open('#/tree/rows/row-001')
  const shown = (): Promise<string[]> => page.locator('[aria-level="3"] .tree-name').allTextContents()
  await page.getByRole('treeitem', { name: /^More/ }).evaluate((button: HTMLElement) => {
    button.click()
    button.click()
  })
  await page.getByRole('treeitem', { name: 'row-299' }).waitFor()
  expect(await shown()).toEqual(names.slice(0, 300))

  await client.multi([
    ...['row-000', 'row-250'].map((name) => ({ type: 'delete' as const, path: `/rows/${name}` })),
    { type: 'create', path: '/rows/new' },
    { type: 'create', path: '/rows/row-002/child' },
  ])
  for (const name of ['new', 'rows 349', 'row-002 1']) await page.getByRole('treeitem', { name, exact: true }).waitFor()
  expect(await shown()).toEqual(['new', ...names.slice(1, 250), ...names.slice(251, 301)])
})

test('failed jobs have pages with their reasons, Back returns to the page, and commands name the server', async () => {
  const { page, client, ensemble } = stage
  const queue = new FifoQueue(client, '/app/mails')
  for (let index = 0; index < 60; index++) {
    await queue.put(`mail ${index}`)
    await (await queue.take()).fail({ reason: `bounce ${index}` })
  }
  await stage.open('#/tree/app/mails/failed')
  await page.getByRole('link', { name: 'failed jobs of the queue /app/mails' }).waitFor()
  const view = page.getByRole('region', { name: 'Queue', exact: true })
  expect(await view.count()).toBe(0)
  await stage.checkView('failed-node')
  await page.getByRole('link', { name: 'failed jobs of the queue' }).click()
  await view.getByRole('row', { name: 'mail 49 bounce 49' }).waitFor()
  await view.getByRole('button', { name: 'Next' }).click()
  const last = view.getByRole('row', { name: 'mail 59 bounce 59' })
  await last.getByRole('link').click()
  await view.waitFor({ state: 'detached' })
  await page.getByRole('region', { name: 'Failed job' }).getByText('bounce 59').waitFor()
  await stage.checkWidths('failed-job')
  await page.goBack()
  await last.waitFor()
  expect(await view.locator('tbody tr').count()).toBe(10)
  const options = ['--pause', '--requeue all', '--failed']
  expect(await view.getByText('tskeeper queue').allTextContents()).toEqual(
    options.map((option) => `tskeeper queue /app/mails ${option} --server 127.0.0.1:${ensemble.portsOf(1).client}`),
  )
  await stage.checkWidths('failed-jobs')
})

test('a long reason or name does not squeeze the other columns of its table', async () => {
  const { page, client } = stage
  const long = 'the mail server has refused the message '.repeat(20)
  const queue = new FifoQueue(client, '/wordy/mails')
  for (const reason of [long, 'bounce']) {
    await queue.put('{"to":"ann@example.com"}')
    await (await queue.take()).fail({ reason })
  }
  const retries = new FifoQueue(client, '/wordy/retries')
  await retries.put('{}', { group: 'ann' })
  await (await retries.take()).retry({ delayMs: 3_600_000, reason: 'has refused the message' })
  await using _lease = await new Lock(client, '/wordy/locks/orders', { data: long }).acquire()
  for (const [name, hash, cells] of [
    ['failed-jobs', '#/tree/wordy/mails?jobs=failed', 'tbody th a, .payload code'],
    ['queue', '#/tree/wordy/mails', 'tbody th a'],
    ['last-error', '#/tree/wordy/retries?jobs=delayed', '[data-label="Last error"] > *'],
    ['locks', '#/tree/wordy/locks', 'tbody th a, [data-label=Kind]'],
    ['lock', '#/tree/wordy/locks/orders', '[data-label=Session] code'],
  ] as const) {
    await stage.open('#/log')
    await stage.open(hash)
    await page.locator('.recipe').getByText('has refused the message').waitFor()
    for (const width of [NARROW.width, 1024, WIDE.width]) {
      await page.setViewportSize({ ...WIDE, width })
      await stage.checkView(`wordy-${name}-${width}`)
      const lineCounts = await page.locator('.recipe').locator(cells).evaluateAll(countLines)
      expect(lineCounts, name).not.toEqual([])
      expect(Math.max(...lineCounts), `${name} at ${width}`).toBeLessThanOrEqual(2)
    }
  }
})

/** Runs in the page. */
function countLines(elements: Element[]): number[] {
  return elements.map((element) => {
    const range = document.createRange()
    range.selectNodeContents(element)
    return new Set([...range.getClientRects()].map(({ top }) => Math.round(top))).size
  })
}

test("a queue shows the end of a timed pause and its jobs' ages, and no pause that is over", async () => {
  const { page, client } = stage
  const queue = new FifoQueue(client, '/aged/hooks')
  const time = (Date.now() - 3 * 86_400_000).toString(16).padStart(12, '0')
  const id = `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-000000000000`
  await client.create(`/aged/hooks/entries/_c_${id}-entry-000000000000000-0000000000`, 'old', { withParents: true })
  await queue.pause({ durationMs: 5.5 * 3_600_000 })
  await stage.open('#/tree/aged')
  await page.getByRole('row', { name: /hooks paused until .*\d:\d\d.* none 3 d/ }).waitFor()
  await stage.checkWidths('timed-pauses')
  await stage.open('#/tree/aged/hooks')
  const view = page.getByRole('region', { name: 'Queue', exact: true })
  for (const text of [/The pause ends in 5 h/, /Oldest job3 d/]) await view.getByText(text).waitFor()
  await view.getByRole('group').getByText('Waiting').click()
  await view.getByRole('row', { name: /old .* 3 d.* ago$/ }).waitFor()
  await stage.checkWidths('timed-pause')
  await client.set('/aged/hooks/_tskeeper_paused_for', '1')
  await view.getByText('Workers take no jobs').waitFor({ state: 'detached' })
  await view.getByText('To pause the queue').waitFor()
})

test('a rate, a timeout, a TTL and a quota are exact', async () => {
  const { page, client, ensemble } = stage
  await new FifoQueue(client, '/rated').setLimits({ rate: { count: 1000, windowMs: 1500 } })
  await stage.open('#/tree/rated')
  await page.getByText('1000 per 1500 ms').waitFor()

  await using other = await connect(`127.0.0.1:${ensemble.portsOf(1).client}`, { sessionTimeoutMs: 90_500 })
  await other.create('/owned', '', { mode: 'ephemeral' })
  await stage.open('#/sessions')
  await page.getByRole('row', { name: '90500 ms' }).getByRole('link').first().click()
  await page.getByRole('definition').getByText('90500 ms').waitFor()

  await client.create('/brief', '', { mode: 'ttl', ttlMs: 3_601_500 })
  await client.create('/zookeeper/quota/brief/zookeeper_limits', 'count=-1,bytes=1500', { withParents: true })
  await client.create('/zookeeper/quota/brief/zookeeper_stats', 'count=1,bytes=0')
  await stage.open('#/tree/brief')
  for (const text of ['3601500 ms', '0 of 1,500 bytes']) await page.getByText(text).waitFor()
})

test('a node above locks lists them', async () => {
  const { page, client } = stage
  await new Lock(client, '/app/locks/orders').acquire()
  new Lock(client, '/app/locks/orders').acquire().catch(() => undefined)
  await new Semaphore(client, '/app/printers', { permitsMax: 3 }).acquire({ permits: 2 })
  await using latch = new LeaderLatch(client, '/app/leader')
  await latch.whenLeading()
  await using nameless = await connect(`127.0.0.1:${stage.ensemble.portsOf(2).client}`)
  await new Lock(nameless, '/app/locks/stock').acquire()
  await stage.open('#/tree/app')
  const locks = page.getByRole('region', { name: 'Locks' })
  for (const name of [
    '/app/leader Election billing 0',
    '/app/locks/orders Lock billing 1',
    '/app/printers Semaphore billing and 1 more 0',
    /^\/app\/locks\/stock Lock 0x[\da-f]+ 127\.0\.0\.1:\d+ server 2 0$/,
  ])
    await locks.getByRole('row', { name }).waitFor()
  expect(await locks.locator('tbody tr').count()).toBe(4)
  await stage.checkWidths('locks-below')
})

/** Cuts the network while a view is open, and checks that the view keeps its `text` and calls it outdated. */
async function expectKeptOffline(hash: string, text: string | RegExp, mark: string): Promise<void> {
  const { page } = stage
  const shown = page.getByRole('main').getByText(text).first()
  await stage.open(hash)
  await shown.waitFor()
  await page.context().setOffline(true)
  await page.getByText(mark).waitFor()
  expect(await shown.count()).toBe(1)
  await page.context().setOffline(false)
  await page.getByText(mark).waitFor({ state: 'detached' })
}

test.each([
  ['#/tree/app/mails', /Waiting0Running0Delayed0Failed60/],
  ['#/tree/app/locks/orders', /^127\.0\.0\.1:\d+$/],
  ['#/tree/app', '/app/locks/orders'],
])('without a network, the panel of %s keeps its last known values', async (hash, text) => {
  await expectKeptOffline(hash, text, 'These are the last known values.')
})

test('without a network, a service and a session keep their last known state', async () => {
  const { client } = stage
  await new ServiceRegistry(client, '/services').register('billing', { address: '10.0.0.7', port: 8080, payload: null })
  await expectKeptOffline('#/tree/services/billing', /^Instance$/, 'These are the last known values.')
  await expectKeptOffline(`#/sessions/${hexText(client.sessionId)}`, 'Connected since', 'This is the last known state.')
})

test.each([
  ['#/sessions', 'Sort by'],
  ['#/top', 'Busiest clients'],
  ['#/log', 'Warnings and errors only'],
  ['#/configuration', 'snapCuont'],
])('without a network, the page %s keeps its last known state', async (hash, text) => {
  await expectKeptOffline(hash, text, 'This is the last known state.')
})

test('a panel drops its last values when the server refuses them', async () => {
  const { page } = stage
  const view = page.getByRole('region', { name: 'Queue', exact: true })
  await stage.open('#/tree/app/mails')
  await view.waitFor()
  await page.route('**/api/recipe?*', (route) => route.fulfill({ status: 403, json: { error: 'not allowed', message: 'No.' } }))
  await view.waitFor({ state: 'detached' })
  await page.unrouteAll({ behavior: 'wait' })
  await view.waitFor()
})

test('a draft survives the history, a lost network, a lost quorum and the deletion of its node', async () => {
  const { page, client, ensemble } = stage
  await client.create('/note', 'old')
  await page.getByRole('button', { name: 'Reading as anyone' }).click()
  await page.getByLabel('User').fill('ops')
  await page.getByLabel('Password').fill('secret')
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').getByText('digest:ops').waitFor()
  await page.keyboard.press('Escape')
  await stage.open('#/tree/note')
  await page.getByRole('button', { name: 'Edit' }).click()
  await page.getByLabel('New data').fill('my draft')
  await page.getByRole('link', { name: 'History' }).click()
  await page.getByLabel('New data').waitFor({ state: 'detached' })
  await page.getByRole('link', { name: 'Now' }).click()
  expect(await page.getByLabel('New data').inputValue()).toBe('my draft')

  await page.getByRole('button', { name: 'New child' }).click()
  await page.getByLabel('Name', { exact: true }).fill('half-typed')
  const outage = (text: string): Locator => page.locator('article > .problem-box').getByText(text)
  await page.context().setOffline(true)
  await outage('not responding').waitFor()
  await Promise.all([ensemble.stop(2), ensemble.stop(3)])
  await page.context().setOffline(false)
  await outage('no leader').waitFor()
  expect(await page.getByLabel('Name', { exact: true }).inputValue()).toBe('half-typed')
  await page.keyboard.press('Escape')
  await stage.checkView('draft-without-quorum')
  await Promise.all([ensemble.launch(2), ensemble.launch(3)])
  await outage('last known state').waitFor({ state: 'detached' })
  expect(await page.getByLabel('New data').inputValue()).toBe('my draft')

  await client.delete('/note')
  expect(await page.getByLabel('Unsaved draft').inputValue()).toBe('my draft')
  await stage.checkView('draft-of-deleted-node')
  await page.getByRole('button', { name: 'Discard' }).click()
})

test('a paused server is "not responding", and the timeline has one pause', async () => {
  const { page, ensemble } = stage
  await stage.open('#/')
  await page.getByRole('heading', { name: 'All 3 voters are up' }).waitFor()
  await ensemble.process(1).freeze()
  await page.getByRole('heading', { name: 'This server is not responding' }).waitFor()
  expect(await page.locator('.brand').textContent()).toMatch(/· not responding$/)
  expect(await page.getByRole('table').count()).toBe(0)
  await stage.checkView('not-responding')
  const thawedMs = Date.now()
  ensemble.process(1).thaw()
  await page.getByRole('heading', { name: 'All 3 voters are up' }).waitFor()
  const pauses = await page.evaluate(async () => {
    const reply = await fetch('api/timeline?spanMs=3600000')
    return ((await reply.json()) as TimelineReply).events.filter((event) => event.type === 'paused')
  })
  // A busy machine can cause other pauses.
  expect(
    pauses.filter(({ servers, fromMs, toMs }) => servers[0] === 1 && fromMs < thawedMs && (toMs ?? 0) >= thawedMs),
  ).toHaveLength(1)
})

test('a paused leader comes before the election that it causes', async () => {
  const { page, ensemble } = stage
  const leader = await ensemble.whenServing()
  await ensemble.process(leader).freeze()
  const frozenMs = Date.now()
  await ensemble.whenServing(ensemble.ids.filter((id) => id !== leader))
  await until(() => Date.now() - frozenMs > 3000, 'the pause is long enough for the journal')
  ensemble.process(leader).thaw()
  await ensemble.whenServing()
  await stage.open('#/timeline')
  const readTimeline = () =>
    page.evaluate(async () => (await (await fetch('api/timeline?spanMs=3600000')).json()) as TimelineReply)
  // The console reuses its last survey for some seconds, in which the leader may still hang.
  await until(async () => (await readTimeline()).absent.length === 0, 'the timeline has the journals of all members')
  const { events } = await readTimeline()
  const pause = events.findIndex(
    (event) => event.type === 'paused' && event.servers[0] === leader && (event.toMs ?? 0) > frozenMs + 3000,
  )
  expect(pause, JSON.stringify(events)).not.toBe(-1)
  // The newest event is the first.
  const effects = events.slice(0, pause).filter(({ type }) => type === 'elected' || type === 'no leader')
  const earlier = events
    .slice(pause + 1)
    .filter(({ type, timeMs }) => type !== 'paused' && type !== 'slow disk' && timeMs > frozenMs)
  expect(effects.map(({ type }) => type)).toEqual(expect.arrayContaining(['elected', 'no leader']))
  expect(earlier).toEqual([])
})

test('a killed follower that no member noticed has a range of time', async () => {
  const { page, ensemble } = stage
  const follower = (await ensemble.whenServing()) === 2 ? 3 : 2
  await ensemble.kill(follower)
  await ensemble.launch(follower)
  await ensemble.whenServing()
  await stage.open('#/timeline')
  const event = page.getByRole('listitem').filter({ hasText: `Server ${follower} was killed` })
  const [, restart] = /The time is unknown.* started again at (.+)\.$/.exec(await event.locator('.detail').innerText()) ?? []
  expect(await event.locator('time').textContent()).toContain(` to ${restart}`)
  await stage.checkWidths('killed-follower')
})

test('a killed leader comes before the election, which does not reset the uptime', async () => {
  const { ensemble } = stage
  const page = await stage.page.context().newPage()
  const uptimeSeconds = async (): Promise<number> => {
    const [, minutes = 0, seconds = 0] =
      /up for (?:(\d+) min ?)?(?:([\d.]+) s)?/.exec(await page.getByText('up for').innerText()) ?? []
    return 60 * Number(minutes) + Number(seconds)
  }
  const leader = await ensemble.whenServing()
  // The page's server must keep running.
  await page.goto(`http://127.0.0.1:${adminPort(ensemble, leader === 1 ? 2 : 1)}/console/#token=${PASSWORD}`)
  await until(async () => (await uptimeSeconds()) >= 10, 'the uptime is longer than an election')
  const before = await uptimeSeconds()
  await ensemble.kill(leader)
  await page.getByRole('heading', { name: '2 of 3 voters are up: writes are available' }).waitFor()
  expect(await uptimeSeconds()).toBeGreaterThanOrEqual(before)
  await ensemble.launch(leader)
  await ensemble.whenServing()
  await page.getByRole('link', { name: 'Timeline' }).click()
  await page.getByText(`Server ${leader} was killed`).first().waitFor()
  const events = await page.locator('.events b').allTextContents()
  const [started, elected, killed] = ['started', 'became the leader', 'was killed'].map((text) =>
    events.findIndex((event) => event.includes(text)),
  )
  expect([started, elected, killed]).toEqual([started, elected, killed].toSorted((left = 0, right = 0) => left - right))
})
