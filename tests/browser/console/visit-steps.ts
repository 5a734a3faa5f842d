// Steps that sign in and out, and check the appearance of every page.

import assert from 'node:assert/strict'
import { AXE, adminPort, NARROW, PASSWORD, type Stage, WIDE } from './stage.ts'

export async function enter(stage: Stage): Promise<void> {
  await stage.page.goto(`${stage.consoleUrl}#token=${PASSWORD}`)
  await stage.page.evaluate(AXE)
  await stage.page.getByRole('heading', { name: 'All 3 voters are up' }).waitFor()
  assert.equal(new URL(stage.page.url()).hash, '#/')
}

export async function otherMember(stage: Stage): Promise<void> {
  const own = new URL(stage.page.url())
  const page = await stage.page.context().newPage()
  await page.goto(`${own.origin}/console/`)
  await page.getByRole('link', { name: 'Server 2' }).click()
  await page.getByRole('banner').getByText('Server 2').waitFor()
  await page.getByRole('row', { name: 'Server 2' }).getByText('this one').waitFor()
  const { port, hash } = new URL(page.url())
  assert.deepEqual([Number(port), hash], [adminPort(stage.ensemble, 2), '#/'])
  await page.close()
}

const VIEWS = {
  overview: '#/',
  tree: '#/tree/workers/one',
  history: '#/history/app/pool',
  changes: '#/changes/app',
  search: '#/search/one',
  sessions: '#/sessions',
  timeline: '#/timeline',
  log: '#/log',
  configuration: '#/configuration',
}

/** The last two entries cover both colour schemes and both widths. The others are used only for screenshots. */
const LOOKS = [
  ['dark', WIDE],
  ['light', NARROW],
  ['dark', NARROW],
  ['light', WIDE],
] as const

export async function views(stage: Stage): Promise<void> {
  const { page } = stage
  for (const [name, hash] of Object.entries(VIEWS)) {
    await stage.open(hash)
    if (name === 'overview') await page.locator('.charts').waitFor()
    for (const [colorScheme, viewport] of stage.pictures === undefined ? LOOKS.slice(-2) : LOOKS) {
      await page.emulateMedia({ colorScheme })
      await page.setViewportSize(viewport)
      await stage.checkView(`${name}-${colorScheme}-${viewport.width}`)
    }
  }
}

export async function restart(stage: Stage): Promise<void> {
  const { page, ensemble } = stage
  await stage.open('#/changes/workers')
  await ensemble.stop(1)
  await page.getByText('This page is out of date').waitFor()
  await ensemble.launch(1)
  await ensemble.whenServing()
  await (await ensemble.connect(2)).create('/workers/meanwhile')
  await page.getByRole('link', { name: '/workers/meanwhile' }).waitFor()
  await stage.open('#/timeline')
  await page.getByText('Server 1 was stopped for').waitFor()
  await stage.keepPicture('timeline-restart')
}

export async function leave(stage: Stage): Promise<void> {
  const { page } = stage
  await page.getByRole('button', { name: 'Sign out' }).click()
  await page.getByLabel('Password or token').fill('horse')
  await page.keyboard.press('Enter')
  await page.getByText('This is not the password.').waitFor()
  await stage.keepPicture('sign-in')
  const { status } = await page.evaluate(() => fetch('api/visit').then(({ status }) => ({ status })))
  assert.equal(status, 401)
  assert.deepEqual(
    (await page.context().cookies()).filter(({ httpOnly }) => !httpOnly),
    [],
  )
}
