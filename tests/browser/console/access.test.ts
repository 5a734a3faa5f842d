// Tests sign-in, sign-out and permissions in a real browser. Each test has a browser profile of its own.

import { join } from 'node:path'
import { connect, type ZooKeeper } from '@tskeeper/client'
import { LoggedProcess } from '@tskeeper/harness/logged-process'
import type { Browser, Page } from 'playwright-core'
import { aroundAll, expect, onTestFinished, test } from 'vitest'
import { PROGRAM } from '../../support/installation.ts'
import type { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { createServerDirectory, freePort, isPortFree, removeServerDirectory } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { AXE, adminPort, launchBrowser, PASSWORD, planEnsemble, Stage, WIDE } from './stage.ts'

const QUICKSTART_ADMIN_PORT_OFFSET = 5899

let ensemble: ProcessEnsemble
let client: ZooKeeper
let browser: Browser

aroundAll(async (runTests) => {
  await using members = await planEnsemble()
  await Promise.all(members.ids.map((id) => members.launch(id)))
  await members.whenServing()
  await using owner = await connect(`127.0.0.1:${members.portsOf(2).client}`, {
    auth: [{ scheme: 'digest', auth: 'app:secret' }],
  })
  for (const path of ['/vault', '/vault/gold'])
    await owner.create(path, 'nine bars', { acl: [{ scheme: 'auth', id: '', perms: 31 }] })
  // Users' browsers restore pages from this cache, but Playwright turns it off.
  await using chromium = await launchBrowser({ ignoreDefaultArgs: ['--disable-back-forward-cache'] })
  ensemble = members
  client = owner
  browser = chromium
  await runTests()
})

const urlOf = (id: number): string => `http://127.0.0.1:${adminPort(ensemble, id)}/console/`

async function open(url: string): Promise<Stage> {
  const context = await browser.newContext({ viewport: WIDE, reducedMotion: 'reduce' })
  onTestFinished(() => context.close())
  await context.addInitScript(AXE)
  const stage = new Stage(ensemble, client, await context.newPage(), process.env['TSKEEPER_SCREENSHOTS'])
  await stage.page.goto(url)
  return stage
}

const click = (page: Page, name: string): Promise<void> => page.getByRole('button', { name, exact: true }).click()
const signInPage = (page: Page): Promise<void> => page.getByLabel('Password or token').waitFor()

/** Signs in at server 1, and shows a protected node. */
async function openAsApp(): Promise<Stage> {
  const stage = await open(`${urlOf(1)}#token=${PASSWORD}`)
  await showGoldAsApp(stage)
  return stage
}

async function addApp(page: Page): Promise<void> {
  await click(page, 'Reading as anyone')
  await page.getByLabel('User').fill('app')
  await page.getByLabel('Password').fill('secret')
  await click(page, 'Add')
  await page.getByText('digest:app').waitFor()
  await click(page, 'Close')
}

async function showGoldAsApp(stage: Stage): Promise<void> {
  const { page } = stage
  await addApp(page)
  await stage.open('#/tree/vault/gold')
  await page.getByLabel('Data').getByText('nine bars').waitFor()
}

async function openWithDraft(): Promise<Stage> {
  const stage = await openAsApp()
  await click(stage.page, 'Edit')
  await stage.page.getByLabel('New data').fill('my draft')
  return stage
}

async function expectNoDraft(page: Page): Promise<void> {
  await page.getByText('does not let you read it').waitFor()
  expect(await page.locator('.data-editor').count()).toBe(0)
}

async function edit(page: Page, text: string): Promise<void> {
  await click(page, 'Edit')
  await page.getByLabel('New data').fill(text)
  await click(page, 'Review')
  await click(page, 'Save')
  await page.getByRole('button', { name: 'Edit', exact: true }).waitFor()
}

interface Quickstart {
  /** The address that the server has printed, with its token. */
  readonly url: string
  /** Resolves with the new address. */
  readonly restart: () => Promise<string>
}

/** Starts the server of `npm start`. */
async function startQuickstart(): Promise<Quickstart> {
  let port = await freePort()
  while (!(await isPortFree(port + QUICKSTART_ADMIN_PORT_OFFSET))) port = await freePort()
  const directory = createServerDirectory()
  const command = [process.execPath, PROGRAM, 'serve', '--quickstart', '--port', String(port)]
  const servers: LoggedProcess[] = []
  onTestFinished(async () => {
    await servers.at(-1)?.kill()
    removeServerDirectory(directory)
  })
  const restart = async (): Promise<string> => {
    await servers.at(-1)?.kill()
    const server = new LoggedProcess({ command, directory, logPath: join(directory, `out-${servers.length}`) })
    servers.push(server)
    const printed = (): string => /with a browser: (\S+)\n/.exec(server.log())?.[1] ?? ''
    await until(() => printed() !== '', 'the server prints its address', 60_000)
    return printed()
  }
  return { url: await restart(), restart }
}

/** Signs in at a quickstart server, and begins to edit the root node. */
async function openQuickstartDraft(url: string): Promise<Stage> {
  const stage = await open(url)
  await stage.page.getByRole('link', { name: 'Tree' }).click()
  await click(stage.page, 'Edit')
  await stage.page.getByLabel('New data').fill('my draft')
  return stage
}

test("on quickstart's server the token is enough to create, edit, delete and restore, and nothing else is", async () => {
  const { url } = await startQuickstart()
  const stage = await open(url)
  const { page } = stage
  await page.getByRole('link', { name: 'Tree' }).click()
  await click(page, 'New child')
  await page.getByLabel('Name', { exact: true }).fill('greeting')
  await page.getByRole('dialog').getByLabel('Data').fill('hello')
  await click(page, 'Create')
  await page.getByRole('heading', { name: 'greeting' }).first().waitFor()
  await edit(page, 'good day')
  await stage.checkView('quickstart')
  await click(page, 'Delete')
  await page
    .getByRole('dialog')
    .getByRole('button', { name: /^Delete/ })
    .click()
  await page.waitForURL(/#\/tree\/$/)
  await stage.open('#/history/greeting')
  await page.getByRole('button', { name: 'Restore version 1' }).click()
  await click(page, 'Restore this version')
  await page.getByText('/greeting exists').waitFor()

  const create = new URL('api/create', url).href
  const data = { path: '/foreign', data: '' }
  const statusOf = async (headers: Record<string, string>): Promise<number> =>
    (await page.request.post(create, { data, headers })).status()
  expect(await statusOf({ Origin: 'http://127.0.0.1:1' })).toBe(403)
  expect(await statusOf({ Host: `rebound.example.org:${new URL(url).port}` })).toBe(403)
  expect(await statusOf({})).toBe(200)
  await page.context().clearCookies()
  expect(await statusOf({})).toBe(401)
})

test("a draft outlives the restart of quickstart's server, but only in memory and behind the sign-in", async () => {
  const quickstart = await startQuickstart()
  const stage = await openQuickstartDraft(quickstart.url)
  const { page } = stage
  const url = await quickstart.restart()
  await page.getByText('To keep your unsaved edits, sign in again in this tab.').waitFor()
  await stage.checkWidths('draft-signed-out')
  expect(await page.content()).not.toContain('my draft')
  expect(await page.evaluate(() => localStorage.length + sessionStorage.length)).toBe(0)
  await page.goto(url)
  const notice = page.getByText('This tab has kept an unsaved edit of')
  await notice.getByRole('link').click()
  expect(await page.getByLabel('New data').inputValue()).toBe('my draft')
  await stage.checkWidths('draft-kept')
  for (const name of ['Review', 'Save']) await click(page, name)
  await page.locator('.data > pre').getByText('my draft').waitFor()
  expect(await notice.count()).toBe(0)
})

test("the restart of quickstart's server discards a draft that was written with a user, and says so", async () => {
  const quickstart = await startQuickstart()
  const stage = await openQuickstartDraft(quickstart.url)
  const { page } = stage
  await addApp(page)
  await page.getByLabel('New data').fill('a secret')
  const url = await quickstart.restart()
  const notice = page.getByText('The unsaved edits of its users were discarded')
  await notice.waitFor()
  await page.goto(url)
  await page.getByRole('link', { name: 'Tree' }).click()
  await page.getByRole('button', { name: 'Edit', exact: true }).waitFor()
  await click(page, 'Dismiss')
  await notice.waitFor({ state: 'detached' })
})

test.each(['this', 'another'])("a sign-out in %s tab discards a draft on quickstart's server", async (tab) => {
  const { url } = await startQuickstart()
  const { page } = await openQuickstartDraft(url)
  const leaving = tab === 'this' ? page : await page.context().newPage()
  if (leaving !== page) await leaving.goto(url)
  await click(leaving, 'Sign out')
  await page.bringToFront()
  await signInPage(page)
  await page.goto(url)
  await page.getByRole('link', { name: 'Tree' }).click()
  await page.getByRole('button', { name: 'Edit', exact: true }).waitFor()
  expect(await page.getByText('unsaved edit of').count()).toBe(0)
})

test('a token that is pasted into the open tab signs in, and a wrong one signs nobody out', async () => {
  const { page } = await open(urlOf(1))
  await signInPage(page)
  await page.goto(`${urlOf(1)}#token=${PASSWORD}`)
  await page.getByRole('button', { name: 'Sign out' }).waitFor()
  await page.goto(`${urlOf(1)}#token=outdated`)
  await page.getByText('Could not sign in with the token in the address.').waitFor()
  expect([await page.getByRole('button', { name: 'Sign out' }).count(), new URL(page.url()).hash]).toEqual([1, '#/'])
  await page.getByRole('link', { name: 'Log' }).click()
  await page.getByText('Could not sign in').waitFor({ state: 'detached' })
})

test.each([PASSWORD, 'outdated'])('pasting the token %s keeps the user and the draft', async (token) => {
  const stage = await openWithDraft()
  const { page } = stage
  await Promise.all([page.waitForResponse(/api\/sign-in/), page.goto(`${urlOf(1)}#token=${token}`)])
  await page.getByRole('heading', { name: 'voters are up' }).waitFor()
  await stage.open('#/tree/vault/gold')
  expect(await page.getByLabel('New data').inputValue()).toBe('my draft')
})

test('a pasted token ends the live feed, which reconnects without reporting an outage', async () => {
  const { page } = await open('about:blank')
  // Signals the first sample, and records every alert, however brief.
  await page.addInitScript(`
    window.alerts = []
    new MutationObserver(() => alerts.push(...[...document.querySelectorAll('[role=alert]')].map((each) => each.textContent)))
      .observe(document, { childList: true, subtree: true })
    window.EventSource = class extends EventSource {
      constructor(url) { super(url); this.addEventListener('sample', () => console.log('sample')) }
    }`)
  const sampled = page.waitForEvent('console', (message) => message.text() === 'sample')
  await page.goto(`${urlOf(1)}#token=${PASSWORD}`)
  await sampled
  await Promise.all([page.waitForResponse(/api\/live/), page.goto(`${urlOf(1)}#token=${PASSWORD}`)])
  expect(await page.evaluate('alerts')).toEqual([])
})

test('a request with the cookie that a sign-in has replaced is repeated, and the draft stays', async () => {
  const stage = await openWithDraft()
  const { page } = stage
  const refusal = { status: 401, json: { error: 'signed out', message: 'Sign in to see this.' } }
  await page.route('**/api/configuration*', (route) => route.fulfill(refusal), { times: 1 })
  await Promise.all([
    page.waitForResponse((reply) => reply.url().includes('api/configuration') && reply.ok()),
    stage.open('#/configuration'),
  ])
  await stage.open('#/tree/vault/gold')
  expect(await page.getByLabel('New data').inputValue()).toBe('my draft')
})

test('the links to another member and back keep the user', async () => {
  const stage = await openAsApp()
  const { page } = stage
  await stage.open('#/')
  for (const name of ['Server 2', 'Server 1']) {
    await page.getByRole('link', { name }).click()
    await page.getByRole('banner').getByText(name).waitFor()
  }
  await page.getByRole('button', { name: 'Reading as app' }).waitFor()
})

test('removing the users discards the draft', async () => {
  const { page } = await openWithDraft()
  await click(page, 'Reading as app')
  await page.getByText(/Users are added per member.* on this member only/).waitFor()
  for (const name of ['Remove all users', 'Close']) await click(page, name)
  await expectNoDraft(page)
})

test.each([[['sign-out', 'sign-in']], [['forget-identities']]])('a tab that has missed %j discards its draft', async (calls) => {
  const { page } = await openWithDraft()
  // The requests share the page's cookies, as those of another tab do.
  await page.route('**/api/**', (route) => route.abort())
  for (const call of calls)
    expect((await page.request.post(`${urlOf(1)}api/${call}`, { data: { password: PASSWORD } })).status()).toBe(200)
  await page.unrouteAll()
  await page.evaluate(() => dispatchEvent(new Event('focus')))
  await page.getByText('You are no longer reading as app').waitFor()
  await expectNoDraft(page)
})

test('a sign-out that gets no reply ends with an error', async () => {
  const { page } = await openAsApp()
  await page.route('**/api/sign-out', () => {})
  await click(page, 'Sign out')
  await page.getByText('Could not sign out, so you may still be signed in. The server is not responding.').waitFor()
})

test('Change access saves a user who is typed in but not added, and asks for a missing password', async () => {
  await client.create('/shared', '')
  const stage = await openAsApp()
  const { page } = stage
  await stage.goTo('/shared')
  await click(page, 'Change access')
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('User').fill('bob')
  await click(page, 'Save')
  await dialog.locator('[type=password]:focus:invalid').waitFor()
  await dialog.getByLabel('Password').fill('builder')
  await stage.checkWidths('access-typed')
  await click(page, 'Save')
  await dialog.waitFor({ state: 'hidden' })
  await page.getByText(/user bob may/).waitFor()
})

test('the log does not name a protected node that was edited', async () => {
  await edit((await openAsApp()).page, 'nine bars and a coin')
  const stage = await open(`${urlOf(2)}#token=${PASSWORD}`)
  await stage.page.getByRole('link', { name: 'Log' }).click()
  await stage.page.getByText('Console: app at 127.0.0.1 changed the data of (hidden)').waitFor()
  expect(await stage.page.getByRole('main').innerText()).not.toContain('gold')
})

test('a sign-out without a network is an error, and the user stays signed in', async () => {
  const stage = await openAsApp()
  const { page } = stage
  await page.context().setOffline(true)
  await click(page, 'Sign out')
  await page.getByText('Could not sign out, so you may still be signed in.').waitFor()
  await stage.checkView('sign-out-offline')
  await page.context().setOffline(false)
  await click(page, 'Sign out')
  await page.getByText('Signing out…').waitFor({ state: 'hidden' })
  await signInPage(page)
  expect(await page.title()).toBe('tskeeper')
  await page.reload()
  await signInPage(page)
})

test('after a sign-out at another member, Back leads to the sign-in page', async () => {
  const stage = await openAsApp()
  const { page } = stage
  await stage.open('#/')
  await page.getByRole('link', { name: 'Server 2' }).click()
  await page.getByRole('banner').getByText('Server 2').waitFor()
  await click(page, 'Sign out')
  await signInPage(page)
  await page.getByText('Signing out…').waitFor({ state: 'hidden' })
  // The timer lets the call return before the navigation destroys its context.
  await page.evaluate(() => void setTimeout(() => history.go(-2)))
  // Locators do not work in a page from the back-forward cache.
  const state = (): Promise<string> => page.evaluate(() => `${location.href} ${document.body.innerText}`).catch(String)
  await expect.poll(state, { timeout: 60_000 }).toMatch(new RegExp(`^${urlOf(1)}#/tree/vault/gold .*Password or token`, 's'))
})

test('a restart asks for the user again, and a sign-out names the member that is down, which stays signed out', async () => {
  const stage = await openWithDraft()
  const { page } = stage
  await ensemble.stop(1)
  await ensemble.launch(1)
  await ensemble.whenServing()
  await page.getByText('You are no longer reading as app').waitFor()
  await page.getByRole('button', { name: 'Reading as anyone' }).waitFor()
  await stage.checkWidths('user-forgotten')
  expect(await page.getByLabel('Unsaved draft').inputValue()).toBe('my draft')
  await click(page, 'Discard')

  // The password is typed again, so only the browser's cookies connect the two sign-ins.
  await page.goto(`${urlOf(2)}#token=${PASSWORD}`)
  await ensemble.stop(1)
  await page.getByRole('banner').getByText('Server 2').waitFor()
  await click(page, 'Sign out')
  await page.getByRole('alert').getByText('Server 1: ').waitFor()
  await stage.checkWidths('sign-out-partial')
  await ensemble.launch(1)
  await ensemble.whenServing()
  await page.goto(urlOf(1))
  await signInPage(page)
})
