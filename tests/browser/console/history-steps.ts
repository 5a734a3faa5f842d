// Steps that view the history of nodes and restore old versions.

import assert from 'node:assert/strict'
import type { Stage } from './stage.ts'

const pool = (workers: number, region: string): string => JSON.stringify({ workers, region, retries: 3 })

export async function versions(stage: Stage): Promise<void> {
  const { page, client, ensemble } = stage
  await client.create('/app/pool', pool(5, 'west'))
  await client.set('/app/pool', pool(8, 'west'))
  const other = await ensemble.connect(3)
  await other.auth('digest', 'deploy:secret')
  await other.setData('/app/pool', pool(0, 'east'))
  await other.close()
  await client.sync('/')
  await stage.open('#/tree/app/pool')
  await stage.tabTo(page.getByRole('link', { name: 'History' }))
  await page.keyboard.press('Enter')
  await page
    .getByRole('listitem')
    .filter({ hasText: /Version 2.*digest:deploy.*on server 3/ })
    .waitFor()
  await page.getByLabel('Difference').getByText('−   "workers": 8,').waitFor()
  await stage.tabTo(page.getByRole('radio', { name: 'Compare from version 1' }))
  await page.keyboard.press('ArrowDown')
  await page.getByLabel('Difference').getByText('−   "workers": 5,').waitFor()

  await stage.tabTo(page.getByRole('button', { name: 'Restore version 0' }))
  await page.keyboard.press('Enter')
  const dialog = page.getByRole('dialog')
  const press = async (name: string): Promise<void> => {
    await stage.tabTo(dialog.getByRole('button', { name }))
    await page.keyboard.press('Enter')
  }
  await dialog.getByText('+   "workers": 5,').waitFor()
  await client.set('/app/pool', pool(1, 'east'))
  await press('Restore this version')
  await dialog.getByText('Somebody has changed /app/pool meanwhile.').waitFor()
  await stage.checkWidths('restore')
  await press('Reload')
  await dialog.getByText('−   "workers": 1,').waitFor()
  await press('Restore this version')
  await page.getByRole('heading', { name: 'From version 3 to version 4' }).waitFor()
  assert.equal((await client.get('/app/pool')).text(), pool(5, 'west'))
}

export async function deletedNode(stage: Stage): Promise<void> {
  const { page, client } = stage
  await stage.open('#/changes/app')
  // Longer than the preview in the list of changes, so the page has to load the full data.
  const data = `${`${'route '.repeat(100)}\n`.repeat(10)}<b>the end</b>`
  await client.create('/app/routes', data)
  await client.delete('/app/routes')
  await page.getByRole('listitem').filter({ hasText: 'Deleted' }).getByRole('link', { name: '/app/routes' }).click()
  await page
    .getByLabel('Why')
    .getByText(/was deleted at .*digest:ops/)
    .waitFor()
  await page.getByLabel('Difference').getByText('<b>the end</b>').waitFor()
  await page.getByRole('button', { name: 'Restore version 0' }).click()
  await page.getByText('It will be recreated as a persistent node').waitFor()
  await stage.keepPicture('restore-deleted')
  await page.getByRole('button', { name: 'Restore this version' }).click()
  await page.getByLabel('Why').getByText('/app/routes exists').waitFor()
  assert.equal((await client.get('/app/routes')).text(), data)

  await page.getByLabel('Up to').fill('2001-02-30')
  await page.getByRole('button', { name: 'Show', exact: true }).click()
  await page.getByText('the calendar has no such day').waitFor()
  await page.getByLabel('Up to').fill('Mon Jan 01 00:00:00 UTC 2001')
  await page.getByRole('button', { name: 'Show', exact: true }).click()
  await page.getByText('No changes found.').waitFor()

  await stage.open('#/changes/jobs')
  await page.getByRole('button', { name: 'Show older changes' }).click()
  await page.getByRole('link', { name: '/jobs/job-0900' }).waitFor()
  assert.equal(await page.locator('.events > li').count(), 100)
}
