// Steps that read, find and change nodes.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import type { ZooKeeper } from '@tskeeper/client'
import type { Stage } from './stage.ts'

const DEEP_PATH = `/deep${Array.from({ length: 20 }, (_, level) => `/level-${level}`).join('')}`

/** Creates the nodes that the steps use. */
export async function fillTree(client: ZooKeeper): Promise<void> {
  for (const path of ['/app', '/jobs', '/workers']) await client.create(path)
  await client.create('/app/config', '{"round":0}')
  await client.create('/app/invoice\u202Egpj.exe')
  const broker = { endpoints: ['PLAINTEXT://k1:9092'], rack: 'west', timestamp: String(Date.now()) }
  await client.create('/brokers/ids/1', JSON.stringify(broker), { withParents: true })
  await client.create(DEEP_PATH, 'at the bottom', { withParents: true })
  await client.create('/workers/one', 'here', { mode: 'ephemeral' })
  await client.create('/vault', 'gold', { acl: [{ scheme: 'auth', id: '', perms: 31 }] })
  await Promise.all(Array.from({ length: 1000 }, (_, index) => client.create(`/jobs/job-${String(index).padStart(4, '0')}`)))
}

export async function tree(stage: Stage): Promise<void> {
  const { page } = stage
  await page.getByRole('link', { name: 'Tree' }).click()
  await page.getByRole('treeitem', { name: 'app' }).waitFor()
  await page.getByRole('treeitem', { name: '/', exact: true }).focus()
  await page.keyboard.press('ArrowDown')
  await page.keyboard.press('ArrowRight')
  await page.getByRole('treeitem', { name: 'config' }).waitFor()
  await page.keyboard.press('ArrowDown')
  await page.keyboard.press('Enter')
  await page.getByLabel('Data').getByText('"round": 1').waitFor()
  assert.equal(new URL(page.url()).hash, '#/tree/app/config')
  await page.getByText('Hex', { exact: true }).click()
  await page.getByText('7b 22 72 6f 75 6e 64 22').waitFor()
  await stage.client.set('/app/config', 'plain text')
  await page.getByText('Text', { exact: true }).click()
  await page.getByLabel('Data').getByText('plain text').waitFor()

  await page.getByRole('treeitem', { name: 'jobs' }).click()
  const more = page.getByRole('treeitem', { name: /^More/ })
  await more.waitFor()
  assert.equal(await page.getByRole('treeitem', { name: /^job-/ }).count(), 100)
  await more.click()
  await page.getByRole('treeitem', { name: 'job-0199' }).waitFor()
  await page.getByLabel(/^Find among/).fill('777')
  await page.getByRole('treeitem', { name: 'job-0777' }).waitFor()
  assert.equal(await page.getByRole('treeitem', { name: /^job-/ }).count(), 1)
}

export async function find(stage: Stage): Promise<void> {
  const { page } = stage
  const box = page.getByLabel('Go to a path, or search the whole tree')
  await page.getByRole('article').click()
  await page.keyboard.press('/')
  await page.keyboard.insertText(DEEP_PATH)
  await page.keyboard.press('Enter')
  await page.getByLabel('Data').getByText('bottom').waitFor()
  const selected = page.getByRole('treeitem', { selected: true })
  const name = await selected.locator('.tree-name').boundingBox()
  assert.ok(name !== null && name.width > 100, `the name of a deep node has ${name?.width} pixels`)
  await stage.keepPicture('deep')

  await box.fill('/jobs/job-0555')
  await page.keyboard.press('Enter')
  // This node is not on the first page of its parent's children.
  await page.getByRole('treeitem', { name: 'job-0555', selected: true }).waitFor()

  await box.fill('BOTTOM')
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'Nodes with “BOTTOM”' }).waitFor()
  await page.getByRole('article').getByRole('link').click()
  assert.equal(new URL(page.url()).hash, `#/tree${DEEP_PATH}`)

  await box.fill('invoice')
  await page.keyboard.press('Enter')
  await page.getByRole('link', { name: '/app/invoiceU+202Egpj.exe' }).waitFor()
  await stage.keepPicture('found')

  await stage.goTo('/brokers/ids/1')
  await page.getByRole('heading', { name: 'Kafka broker 1' }).waitFor()
  await page.getByLabel('Data').getByText('PLAINTEXT://k1:9092', { exact: true }).waitFor()
  await stage.checkView('decoded')
}

export async function lockedNode(stage: Stage): Promise<void> {
  const { page } = stage
  await page.getByText('To edit, add the super user or a user that an ACL names').waitFor()
  await stage.goTo('/')
  await page.getByRole('button', { name: 'Export' }).click()
  await page.getByRole('alert').getByText('The export would be incomplete: the ACL of /vault').waitFor()
  await page.getByRole('treeitem', { name: 'vault' }).click()
  await page.getByText('The ACL of /vault does not let you read it.').waitFor()
  await page.getByRole('button', { name: 'Reading as anyone' }).click()
  await page.getByLabel('User').fill('ops')
  await page.getByLabel('Password').fill('secret')
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').getByText('digest:ops').waitFor()
  await page.keyboard.press('Escape')
  await page.getByLabel('Data').getByText('gold').waitFor()
}

export async function edit(stage: Stage): Promise<void> {
  const { page } = stage
  await stage.goTo('/app')
  await page.getByRole('button', { name: 'New child' }).click()
  await page.getByLabel('Name', { exact: true }).fill('limits')
  await page.getByRole('dialog').getByLabel('Data').fill('{"max":1,"min":0}')
  await stage.checkWidths('create')
  await page.getByRole('button', { name: 'Create' }).click()
  await page.getByLabel('Data').getByText('"max": 1').waitFor()
  assert.equal(new URL(page.url()).hash, '#/tree/app/limits')

  await page.getByRole('button', { name: 'Edit' }).click()
  await page.getByLabel('New data').fill('{"max":2,"min":0}')
  await stage.client.set('/app/limits', '{"max":1,"min":1}')
  await page.getByRole('button', { name: 'Compare with the new data' }).click()
  const difference = page.getByLabel('Difference')
  await difference.getByText('+   "max": 2,').waitFor()
  await difference.getByText('−   "min": 1').waitFor()
  await stage.checkWidths('difference')
  await page.getByRole('button', { name: 'Save' }).click()
  await difference.waitFor({ state: 'detached' })
  await page.getByLabel('Data').getByText('"max": 2').waitFor()
  assert.equal((await stage.client.get('/app/limits')).text(), '{"max":2,"min":0}')

  // A node that is created again has the same ACL version. One transaction keeps the page from seeing it absent.
  await page.getByRole('button', { name: 'Change access' }).click()
  await stage.client.multi([
    { type: 'delete', path: '/app/limits' },
    { type: 'create', path: '/app/limits', data: '{"max":2,"min":0}' },
  ])
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Somebody has changed /app/limits meanwhile.').waitFor()
  await page.getByRole('button', { name: 'Cancel' }).click()

  await page.getByRole('button', { name: 'Change access' }).click()
  await stage.client.setAcl('/app/limits', [
    { scheme: 'world', id: 'anyone', perms: 31 },
    { scheme: 'auth', id: '', perms: 1 },
  ])
  await page.getByText('The user ops may read.').waitFor()
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Somebody has changed /app/limits meanwhile.').waitFor()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByRole('button', { name: 'Change access' }).click()
  await page.getByRole('dialog').getByLabel('User').fill('bob')
  await page.getByRole('dialog').getByLabel('Password').fill('builder')
  await page.keyboard.press('Enter')
  const everybody = page.getByRole('group', { name: 'everybody may' })
  for (const right of ['create children', 'delete children', 'change the data', 'change the ACL'])
    await everybody.getByLabel(right).uncheck()
  await stage.checkWidths('access')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Everybody may read.').waitFor()
  await page.getByText('The user bob may do everything.').waitFor()

  await page.getByRole('button', { name: 'Copy', exact: true }).click()
  await page.getByRole('button', { name: 'Copied' }).waitFor()
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), '{"max":2,"min":0}')
  const saved = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Download' }).click()
  assert.equal(readFileSync(await (await saved).path(), 'utf8'), '{"max":2,"min":0}')
  await page.getByRole('button', { name: 'Export' }).click()
  await page.getByRole('alert').getByText('Exporting the ACL of /app/limits needs the admin permission').waitFor()

  const document = (max: string): string => `\uFEFF{\r\n"z": 12345678901234567890,\n"max": ${max}\r\n}\r\n`
  await stage.client.create('/app/windows', document('1'))
  await stage.goTo('/app/windows')
  await page.getByLabel('Data').getByText('12345678901234567890').waitFor()
  const download = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Export' }).click()
  assert.equal((await download).suggestedFilename(), 'windows.jsonl')
  await page.getByRole('button', { name: 'Edit' }).click()
  const draft = await page.getByLabel('New data').inputValue()
  await page.getByLabel('New data').fill(draft.replace('"max": 1', '"max": 2,'))
  await page.getByRole('button', { name: 'Review' }).click()
  await page.getByText('The current data is valid JSON, but your text is not').waitFor()
  await page.getByRole('button', { name: 'Save invalid JSON' }).waitFor()
  await page.getByRole('button', { name: 'Back' }).click()
  await page.getByLabel('New data').fill(draft.replace('"max": 1', '"max": 2'))
  await page.getByRole('button', { name: 'Review' }).click()
  await page.getByRole('button', { name: 'Save', exact: true }).click()
  await page.getByRole('button', { name: 'Edit' }).waitFor()
  assert.deepEqual(Buffer.from((await stage.client.get('/app/windows')).data), Buffer.from(document('2')))
  await stage.client.delete('/app/windows')

  await stage.goTo('/workers')
  await page.getByRole('button', { name: 'Watch live' }).click()
  await page.getByText('Nothing has changed since you started watching.').waitFor()
  await stage.client.create('/workers/two')
  await stage.client.delete('/workers/two')
  await page.getByRole('listitem').filter({ hasText: 'created/workers/two' }).waitFor()
  await page.getByRole('listitem').filter({ hasText: 'deleted/workers/two' }).waitFor()
  await stage.checkWidths('watched')

  await stage.goTo('/deep')
  await page.getByRole('button', { name: 'Delete' }).click()
  await page.getByText('This also deletes 20 descendants.').waitFor()
  await stage.checkWidths('delete')
  await page.getByRole('button', { name: 'Delete 21 nodes' }).click()
  await page.getByRole('treeitem', { name: 'deep' }).waitFor({ state: 'detached' })
  assert.equal(await stage.client.exists('/deep'), null)
}
