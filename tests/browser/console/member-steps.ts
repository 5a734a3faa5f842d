// Steps that view all members from one console, also while some fail.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { hexText } from '@tskeeper/protocol/basics'
import type { Locator } from 'playwright-core'
import { RawCreateMode } from '../../support/raw-records.ts'
import { until } from '../../support/waiting.ts'
import type { Stage } from './stage.ts'

export async function overview(stage: Stage): Promise<void> {
  const { page, ensemble, client } = stage
  for (const id of ensemble.ids)
    await page
      .getByRole('row', { name: `Server ${id}` })
      .getByText(String(await ensemble.mode(id)), { exact: true })
      .waitFor()
  await client.set('/app/config', '{"round":1}')
  const others = await Promise.all(Array.from({ length: 5 }, () => ensemble.connect(3)))
  await page.getByRole('img', { name: /^Connections: server 1 1, server 2 0, server 3 5;/ }).waitFor()
  await page.getByRole('row', { name: 'Server 3' }).locator('[data-label=Connections]').getByText('5', { exact: true }).waitFor()
  await Promise.all(others.map((other) => other.close()))
  await stage.tabTo(page.getByRole('radio', { name: 'All' }))
  await page.keyboard.press('ArrowRight')
  await page.getByRole('img', { name: /^Requests per second: reads \S+, writes \S+;/ }).waitFor()
  await stage.keepPicture('overview-one')
}

export async function sessions(stage: Stage): Promise<void> {
  const { page } = stage
  const id = hexText(stage.client.sessionId)
  await page.getByRole('link', { name: 'Sessions' }).click()
  await page.getByRole('link', { name: id }).click()
  await page.getByRole('link', { name: '/workers/one' }).click()
  await page.getByRole('article').getByText('ephemeral: is deleted when').waitFor()
  await page.getByRole('link', { name: id }).first().waitFor()
}

export async function clientsElsewhere(stage: Stage): Promise<void> {
  const { page, ensemble } = stage
  const watcher = await ensemble.connect(2, { timeoutMs: 120_000 })
  await watcher.exists('/workers/one', true)
  const id = hexText(watcher.sessionId)
  await stage.open('#/sessions')
  await page.getByRole('row', { name: id }).getByText('server 2').waitFor()
  await page.getByRole('link', { name: id }).click()
  await page.getByRole('link', { name: '/workers/one' }).waitFor()
  await stage.checkWidths('session')
  await page.getByRole('link', { name: '/workers/one' }).click()
  await page.getByRole('listitem').filter({ hasText: id }).getByText('server 2').waitFor()

  await stage.open('#/log')
  await page.getByLabel('Find').fill('Started AdminServer')
  assert.deepEqual((await page.locator('.log .tag').allTextContents()).sort(), ['server 1', 'server 2', 'server 3'])
}

export async function top(stage: Stage): Promise<void> {
  const { page, ensemble } = stage
  const writer = await ensemble.connect(3)
  await writer.auth('digest', 'importer:secret')
  await writer.create('/app/imports', '')
  const paths: string[] = []
  let isFound = false
  const write = async (): Promise<void> => {
    while (!isFound) {
      paths.push(await writer.create('/app/imports/row-', 'data', RawCreateMode.persistentSequential))
      await setTimeout(20)
    }
  }
  const look = async (): Promise<void> => {
    await page.getByRole('link', { name: 'Top', exact: true }).click()
    await page.getByRole('row', { name: 'digest:importer' }).getByText(hexText(writer.sessionId)).waitFor()
    for (const name of ['Busiest subtrees', 'Growing'])
      await page.getByRole('region', { name }).getByRole('link', { name: '/app/imports', exact: true }).waitFor()
    await stage.checkWidths('top')
  }
  await Promise.all([write(), look().finally(() => (isFound = true))])
  await writer.multi([...paths, '/app/imports'].map((path) => ({ op: 'delete', path })))
  await writer.close()
}

export async function makeLeader(stage: Stage): Promise<void> {
  const { page, ensemble } = stage
  const leader = await ensemble.whenServing()
  // Server 1 serves the page, so it must keep running.
  const target = leader === 3 ? 2 : 3
  const row = page.getByRole('row', { name: `Server ${target}` })
  const dialog = page.getByRole('dialog', { name: `Make server ${target} the leader?` })
  const buttonOf = (id: number): Locator => page.getByRole('button', { name: `Make leader: server ${id}` })
  await stage.open('#/')
  await buttonOf(target).click()
  assert.equal(await buttonOf(leader).count(), 0)
  await dialog.getByRole('button', { name: 'Cancel' }).click()
  assert.equal(await ensemble.whenServing(), leader)

  await buttonOf(target).click()
  await ensemble.process(target).freeze()
  await dialog.getByRole('button', { name: 'Make leader' }).click()
  await dialog.getByRole('alert').getByText(`Could not make server ${target} the leader: server ${target} is`).waitFor()
  await stage.checkWidths('make-leader')
  ensemble.process(target).thaw()
  assert.equal(await ensemble.whenServing(), leader)

  await dialog.getByRole('button', { name: 'Make leader' }).click()
  await dialog.waitFor({ state: 'detached' })
  await row.getByText('leader', { exact: true }).waitFor()
  await buttonOf(leader).waitFor()
  assert.equal(await ensemble.whenServing(), target)
  await stage.keepPicture('leader-moved')
}

export async function loss(stage: Stage): Promise<void> {
  const { page, ensemble } = stage
  const victim = (await ensemble.whenServing()) === 3 ? 2 : 3
  await stage.open('#/')
  const holder = await ensemble.connect(victim, { timeoutMs: 3000 })
  await holder.auth('digest', 'worker:secret')
  await holder.create('/app/leader', '10.0.0.7:8080', RawCreateMode.ephemeral)
  // The journal is written in the background, so wait until it has the login.
  const files = join(ensemble.serverDirectory(victim), 'data/version-2')
  const hasLogin = (name: string): boolean =>
    name.startsWith('journal.') && readFileSync(join(files, name)).includes('digest:worker')
  await until(() => readdirSync(files).some(hasLogin), 'the journal has the login')
  await ensemble.process(victim).freeze()
  await page.getByText(`Server ${victim} is hung or unreachable`).waitFor()
  await stage.keepPicture('member-hangs')
  await ensemble.kill(victim)
  await page.getByRole('heading', { name: '2 of 3 voters are up: writes are available' }).waitFor()
  await page.getByText('Writes will stop if one more voter fails.').waitFor()
  await page
    .getByRole('row', { name: `Server ${victim}` })
    .getByText('down')
    .waitFor()
  await stage.open('#/sessions')
  await page.getByText(`Server ${victim} is down`).waitFor()
  await stage.checkWidths('member-down')

  await until(async () => (await stage.client.exists('/app/leader')) === null, 'the session expires')
  await ensemble.launch(victim)
  await stage.open('#/timeline')
  const event = page.getByRole('listitem').filter({ hasText: `Server ${victim} was killed` })
  await event.getByText('digest:worker').waitFor()
  await stage.open('#/history/app/leader')
  await page.getByLabel('Why').getByText(`server ${victim} was killed`).waitFor()
  await stage.checkWidths('why')
}
