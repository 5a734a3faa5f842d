// Tests in a real browser that the console's forms recover from outages and concurrent changes, and work by keyboard alone.

import { connect } from '@tskeeper/client'
import { FifoQueue } from '@tskeeper/recipes'
import type { Locator } from 'playwright-core'
import { afterEach, aroundAll, expect, test } from 'vitest'
import { until } from '../../support/waiting.ts'
import { doubleClick } from '../double-click.ts'
import { AXE, launchBrowser, PASSWORD, planEnsemble, Stage, WIDE } from './stage.ts'

let stage: Stage

// Only two members run, so that stopping the second one takes the quorum away.
aroundAll(async (runTests) => {
  await using ensemble = await planEnsemble()
  await Promise.all([ensemble.launch(1), ensemble.launch(2)])
  await ensemble.whenServing()
  await using client = await connect(`127.0.0.1:${ensemble.portsOf(1).client}`, {
    auth: [{ scheme: 'digest', auth: 'alice:secret' }],
    sessionTimeoutMs: 120_000,
  })
  await client.create('/vault/gold', '', { withParents: true })
  await client.setAcl('/vault', [{ scheme: 'auth', id: '', perms: 31 }])
  await using browser = await launchBrowser()
  const page = await (await browser.newContext({ viewport: WIDE, reducedMotion: 'reduce' })).newPage()
  stage = new Stage(ensemble, client, page, process.env['TSKEEPER_SCREENSHOTS'])
  await page.goto(`${stage.consoleUrl}#token=${PASSWORD}`)
  await page.evaluate(AXE)
  await button('Reading as anyone').waitFor()
  await runTests()
})

afterEach(() => {
  expect(stage.complaints).toEqual([])
})

const button = (name: string): Locator => stage.page.getByRole('button', { name, exact: true })
const dialog = (): Locator => stage.page.getByRole('dialog')
const inDialog = (name: string): Locator => dialog().getByRole('button', { name, exact: true })
const gone = (locator: Locator): Promise<void> => locator.first().waitFor({ state: 'detached' })
const focused = (locator: Locator): Promise<void> => locator.and(stage.page.locator(':focus')).waitFor()
const rendered = (): Promise<unknown> => stage.page.evaluate(() => new Promise(requestAnimationFrame))
const dataOf = async (path: string): Promise<string> => (await stage.client.get(path)).text()

async function openNew(path: string): Promise<void> {
  await stage.client.create(path, 'old', { withParents: true })
  await stage.open(`#/tree${path}`)
  await button('Edit').waitFor()
}

async function review(text: string): Promise<void> {
  await button('Edit').click()
  await stage.page.getByLabel('New data').fill(text)
  await button('Review').click()
}

async function press(target: Locator): Promise<void> {
  await stage.tabTo(target)
  await stage.page.keyboard.press('Enter')
}

/** Runs `act` while the server applies the call, but neither its reply nor a later one arrives. */
async function withLostReply(call: string, act: () => Promise<void>): Promise<void> {
  const { page } = stage
  let isLost = false
  await page.route(/\/api\/(?!live)/, async (route) => {
    if (route.request().url().endsWith(`/api/${call}`)) {
      isLost = true
      expect((await route.fetch()).status()).toBe(200)
    }
    await (isLost ? route.abort() : route.continue())
  })
  await act()
  await page.locator('dialog, .data-editor').getByText('not responding').waitFor()
  await page.unrouteAll({ behavior: 'wait' })
}

/** Runs `act` while the requests of the call wait. */
async function whileHeld(call: string, act: () => Promise<void>): Promise<void> {
  const released = Promise.withResolvers<void>()
  await stage.page.route(`**/api/${call}*`, (route) => released.promise.then(() => route.continue()))
  await act()
  released.resolve()
  await stage.page.unrouteAll({ behavior: 'wait' })
}

test('the right password replaces a wrong one, and opens the tree', async () => {
  const { page } = stage
  await stage.open('#/tree/vault')
  await button('Reading as anyone').click()
  for (const password of ['guess', 'secret']) {
    await page.getByLabel('User').fill('alice')
    await page.getByLabel('Password').fill(password)
    await page.keyboard.press('Enter')
    await until(async () => (await page.getByLabel('User').inputValue()) === '', 'the user is added')
  }
  expect(await dialog().getByText('digest:alice').count()).toBe(1)
  await page.keyboard.press('Escape')
  await focused(button('Reading as alice'))
  await page.getByRole('treeitem', { name: 'gold' }).waitFor()
})

test('the focus follows a keyboard user who creates, edits, saves and deletes', async () => {
  const { page, client } = stage
  await openNew('/keys')
  await press(button('New child'))
  await focused(page.getByLabel('Name', { exact: true }))
  await page.keyboard.press('Escape')
  await focused(button('New child'))
  await page.keyboard.press('Enter')
  await focused(page.getByLabel('Name', { exact: true }))
  await page.keyboard.type('one')
  await page.keyboard.press('Enter')
  await focused(page.getByRole('heading', { level: 1, name: 'one' }))

  await press(button('Edit'))
  await focused(page.getByLabel('New data'))
  await press(button('Cancel'))
  await focused(button('Edit'))
  await page.keyboard.press('Enter')
  await focused(page.getByLabel('New data'))
  await press(button('Review'))
  await focused(button('Save'))
  expect(await button('Save').isDisabled()).toBe(true)
  await page.keyboard.press('Shift+Tab')
  await page.keyboard.press('Enter')
  await focused(page.getByLabel('New data'))
  await page.keyboard.type('typed')
  await press(button('Review'))
  await whileHeld('set-data', async () => {
    await page.keyboard.press('Enter')
    await focused(button('Save').and(page.locator('[aria-disabled=true]')))
  })
  await focused(button('Edit'))
  expect(await dataOf('/keys/one')).toBe('typed')

  await press(button('Change access'))
  await press(inDialog('Save'))
  await focused(button('Change access'))
  await page.getByText('number of ACL changes').locator('..').getByText('1', { exact: true }).waitFor()
  await press(button('Delete'))
  await dialog().getByText('This node has no children.').waitFor()
  await press(inDialog('Delete'))
  await gone(page.getByRole('treeitem', { name: 'one' }))
  await focused(page.getByRole('heading', { level: 1, name: 'keys' }))
  expect(await client.exists('/keys/one')).toBeNull()
})

test('the tree stays reachable when the selected node is deleted or collapsed', async () => {
  const { page, client } = stage
  const row = (name: string): Locator => page.getByRole('treeitem', { name })
  await openNew('/outer/inner/leaf')
  await row('leaf').focus()
  await client.delete('/outer/inner/leaf')
  await focused(row('inner'))
  await page.keyboard.press('ArrowUp')
  await page.keyboard.press('ArrowLeft')
  await gone(row('inner'))
  await page.keyboard.press('/')
  await stage.tabTo(row('outer'))
})

test('Delete recovers from a lost network, and asks again after a concurrent change', async () => {
  const { page, client } = stage
  await openNew('/doomed')
  await page.context().setOffline(true)
  await button('Delete').click()
  await dialog().getByText('not responding').waitFor()
  await page.context().setOffline(false)
  await dialog().getByText('This node has no children.').waitFor()
  expect(await dialog().getByRole('alert').count()).toBe(0)

  await client.set('/doomed', 'new')
  await dialog().getByText('Somebody has changed this node').waitFor()
  expect(await inDialog('Delete').isDisabled()).toBe(true)
  await stage.checkWidths('delete-changed')
  await client.create('/doomed/early')
  await inDialog('Continue anyway').click()
  await inDialog('Delete 2 nodes').waitFor()
  await client.create('/doomed/late')
  await inDialog('Delete 2 nodes').click()
  await dialog().getByText('The subtree now has 3 nodes').waitFor()
  await inDialog('Delete 3 nodes').click()
  await gone(dialog())
  expect(await client.exists('/doomed')).toBeNull()
})

test('Change access starts again from an ACL that somebody has changed meanwhile', async () => {
  const { client } = stage
  await openNew('/shared')
  await button('Change access').click()
  await client.setAcl('/shared', [{ scheme: 'auth', id: '', perms: 31 }])
  await inDialog('Save').click()
  await inDialog('Start again from the new ACL').click()
  await dialog().getByRole('group', { name: 'the user alice may' }).getByLabel('delete children').uncheck()
  await inDialog('Save').click()
  await gone(dialog())
  expect((await client.getAcl('/shared')).acl).toMatchObject([{ scheme: 'digest', perms: 23 }])
})

test.each<readonly [string, () => Promise<unknown>, () => Promise<unknown>]>([
  ['not responding', () => stage.page.context().setOffline(true), () => stage.page.context().setOffline(false)],
  ['no leader', () => stage.ensemble.stop(2), () => stage.ensemble.launch(2)],
])('the error "%s" of a save or an export ends with the outage', async (text, begin, end) => {
  const { page } = stage
  const path = `/${text.replace(' ', '-')}`
  await openNew(path)
  await review('new')
  await begin()
  await page.locator('article > .problem-box').getByText(text).waitFor()
  await button('Export').click()
  await button('Save').click()
  for (const part of ['.data-editor', '.node-actions']) await page.locator(part).getByText(text).waitFor()
  await end()
  await page.getByText('The server is back').waitFor()
  await gone(page.getByRole('article').getByRole('alert'))
  await page.keyboard.press('Enter')
  await focused(button('Edit'))
  expect(await dataOf(path)).toBe('new')
})

test('a save whose reply is lost counts as saved, also after a look at another page', async () => {
  const { page } = stage
  await openNew('/lost')
  for (const text of ['first', 'second']) {
    await review(text)
    await withLostReply('set-data', () => button('Save').click())
    if (text === 'second') for (const hash of ['#/log', '#/tree/lost']) await stage.open(hash)
    await page.locator('.data > pre').getByText(text).waitFor()
    expect(await page.getByRole('article').getByRole('alert').count()).toBe(0)
  }
  expect((await stage.client.exists('/lost'))?.version).toBe(2)
})

test('a creation, an ACL change, a restore and a deletion whose replies are lost count as done', async () => {
  const { page, client } = stage
  await button('New child').click()
  await page.getByLabel('Name', { exact: true }).fill('child')
  await dialog().getByLabel('Data').fill('born')
  await withLostReply('create', () => inDialog('Create').click())
  await page.getByRole('heading', { level: 1, name: 'child' }).waitFor()

  await button('Change access').click()
  await dialog().getByLabel('create children').uncheck()
  await withLostReply('set-acl', () => inDialog('Save').click())
  await gone(dialog())

  await client.set('/lost/child', 'changed')
  await stage.open('#/history/lost/child')
  await page.getByRole('button', { name: 'Restore version 0' }).click()
  await dialog().getByText('Restoring creates a new version.').waitFor()
  await withLostReply('restore', () => inDialog('Restore this version').click())
  await page.getByRole('heading', { name: 'From version 1 to version 2' }).waitFor()

  await stage.open('#/tree/lost/child')
  await button('Delete').click()
  await dialog().getByText('This node has no children.').waitFor()
  await withLostReply('delete', () => inDialog('Delete').click())
  await gone(dialog())
  expect(await client.exists('/lost/child')).toBeNull()
})

test.each<readonly [string, () => Promise<unknown>, () => Promise<unknown>]>([
  ['offline', () => stage.page.context().setOffline(true), () => stage.page.context().setOffline(false)],
  [
    'dropped',
    () => stage.page.route('**/api/create', (route) => route.abort()),
    () => stage.page.unrouteAll({ behavior: 'wait' }),
  ],
])('a child that exists with the same data does not confirm a creation that was %s', async (name, begin, end) => {
  const { page, client } = stage
  await openNew(`/${name}`)
  await client.create(`/${name}/twin`, 'same')
  await button('New child').click()
  await page.getByLabel('Name', { exact: true }).fill('twin')
  await dialog().getByLabel('Data').fill('same')
  await begin()
  await inDialog('Create').click()
  await dialog().getByText('not responding').waitFor()
  await end()
  await dialog().getByText('It has not confirmed the change').waitFor()
  await inDialog('Create').click()
  await dialog().getByText(`There is a node /${name}/twin already.`).waitFor()
  await inDialog('Cancel').click()
})

test.each([
  ['#/history/lost', 'history', 'Version 2'],
  ['#/history/lost', 'story', '/lost exists'],
  ['#/search/second', 'search', 'Found in the name or data of 1'],
  ['#/timeline', 'timeline', 'became the leader'],
])('%s repeats its call %s after an outage', async (hash, call, text) => {
  const { page } = stage
  await stage.open('#/log')
  await page.route(`**/api/${call}?*`, (route) => route.fulfill({ status: 502, body: 'Bad Gateway' }))
  await stage.open(hash)
  await page.getByText('not responding').waitFor()
  await page.unrouteAll({ behavior: 'wait' })
  await page.getByText(text).first().waitFor()
  await gone(page.getByText('not responding'))
})

test('another time in History or span in Timeline shows no old list while it loads', async () => {
  const { page } = stage
  await stage.open('#/history/lost')
  await page.getByText('/lost exists').waitFor()
  await whileHeld('history', async () => {
    await page.getByLabel('Up to').fill('2001-01-01')
    await page.keyboard.press('Enter')
    await page.getByText('Changes until 2001-01-01').waitFor()
    expect(await page.getByRole('article').locator('.waiting').allTextContents()).toEqual(['Reading the logs…'])
    expect(await page.locator('.events > li, .story, .comparison').count()).toBe(0)
  })
  await page.getByLabel('Why').getByText('There was no /lost then.').waitFor()
  await focused(page.getByLabel('Up to'))
  await page.getByLabel('Up to').fill('2099-01-01')
  await page.keyboard.press('Enter')
  await page.getByLabel('Why').getByText('/lost existed then').waitFor()

  await stage.open('#/timeline')
  await whileHeld('timeline', async () => {
    await page.getByText('Week', { exact: true }).click()
    await page.getByText('Querying the servers…').waitFor()
    expect(await page.locator('.events > li').count()).toBe(0)
  })
  await page.getByText('became the leader').first().waitFor()
})

test('a double click toggles once, removes one ACL entry, and neither skips the review nor cancels the edit', async () => {
  const { page, client } = stage
  await openNew('/twice')
  await doubleClick(button('Watch live'), rendered)
  expect(await button('Watch live').getAttribute('aria-pressed')).toBe('true')

  const everybody = { scheme: 'world', id: 'anyone', perms: 31 }
  await client.setAcl('/twice', [everybody, { scheme: 'auth', id: '', perms: 31 }, { scheme: 'ip', id: '127.0.0.1', perms: 1 }])
  await page.getByText('user alice may').waitFor()
  await button('Change access').click()
  await doubleClick(inDialog('Remove').nth(1), rendered)
  expect(await inDialog('Remove').count()).toBe(2)
  await inDialog('Cancel').click()

  await button('Edit').click()
  await page.getByLabel('New data').fill('new')
  await doubleClick(button('Review'), rendered)
  await doubleClick(button('Back'), rendered)
  expect(await page.getByLabel('New data').inputValue()).toBe('new')
  await button('Cancel').click()
  expect(await dataOf('/twice')).toBe('old')
})

test('the focus stays on "Previous" at the first page, and in the queue when a listed job is gone', async () => {
  const { page, client } = stage
  const queue = new FifoQueue(client, '/paged')
  for (let index = 0; index < 51; index++) await queue.put(`mail ${index}`)
  const view = page.getByRole('region', { name: 'Queue', exact: true })
  await stage.open('#/tree/paged')
  await view.getByRole('group').getByText('Waiting').click()
  await button('Next').click()
  await view.getByText('mail 50').waitFor()
  await button('Previous').press('Enter')
  const first = view.getByRole('row', { name: 'mail 0' })
  await first.waitFor()
  await focused(button('Previous'))

  await first.getByRole('link').focus()
  await queue.take()
  await focused(view)
})

test.each(['history', 'changes'])('in the view %s, the focus stays on the last "Show older changes"', async (view) => {
  const { page, client } = stage
  await client.create(`/${view}`)
  for (let index = 0; index < 55; index++) await client.set(`/${view}`, String(index))
  await stage.open(`#/${view}/${view}`)
  await button('Show older changes').press('Enter')
  await page.locator('.events > li').nth(55).waitFor()
  await focused(button('Show older changes'))
  expect(await button('Show older changes').isDisabled()).toBe(true)
})

test('the last "More…" of the tree passes the focus to the first new row', async () => {
  const { page, client } = stage
  await client.create('/wide')
  await Promise.all(Array.from({ length: 102 }, (_, index) => client.create(`/wide/row-${100 + index}`)))
  await stage.open('#/tree/wide')
  await page.getByRole('treeitem', { name: /^More/ }).press('Enter')
  await focused(page.getByRole('treeitem', { name: 'row-200' }))
})
