// `npm run docs:pictures`: takes the screenshots of the console that the README and the manual show.
// It starts an ensemble of three, runs a small application on it for a minute, and writes the pictures to docs/pictures.

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { connect, type ZooKeeper } from '@tskeeper/client'
import { chromium } from 'playwright-core'
import { PASSWORD, planEnsemble, Stage } from './stage.ts'

const PICTURES = fileURLToPath(new URL('../../../docs/pictures', import.meta.url))
const CHART_MS = 60_000

async function fillTree(ops: ZooKeeper, deploy: ZooKeeper): Promise<void> {
  await ops.create('/shop/config/pool', 'workers=5', { withParents: true })
  await ops.create('/shop/config/features', JSON.stringify({ search: true }))
  for (const name of ['locks', 'progress', 'workers']) await ops.create(`/shop/${name}`)
  for (const id of [1, 2, 3]) await deploy.create(`/shop/workers/worker-${id}`, `10.0.0.${id}:7000`, { mode: 'ephemeral' })
  const broker = { endpoints: ['PLAINTEXT://kafka1:9092'], rack: 'west', timestamp: String(Date.now()) }
  await deploy.create('/kafka/brokers/ids/1', JSON.stringify(broker), { withParents: true, mode: 'ephemeral' })
}

/** Sends reads and writes at a varying rate, so that the charts have lines. */
async function runLoad(client: ZooKeeper, weight: number, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const seconds = performance.now() / 1000
    const length = Math.round(weight * (3 + Math.sin(seconds / 6 + weight)))
    await Promise.all(Array.from({ length }, () => client.get('/shop/config/pool')))
    await client.set('/shop/progress', seconds.toFixed(1))
    await sleep(100)
  }
}

await using ensemble = await planEnsemble()
await Promise.all(ensemble.ids.map((id) => ensemble.launch(id)))
await ensemble.whenServing()
const login = (id: number, user: string): Promise<ZooKeeper> =>
  connect(`127.0.0.1:${ensemble.portsOf(id).client}`, { auth: [{ scheme: 'digest', auth: `${user}:secret` }] })
await using ops = await login(1, 'ops')
await using worker = await login(2, 'worker')
await using deploy = await login(3, 'deploy')
await fillTree(ops, deploy)
await worker.sync('/')
await ops.set('/shop/config/pool', 'workers=8')
const loadEnd = new AbortController()
const loads = Promise.all([ops, worker, deploy].map((client, index) => runLoad(client, 10 + 7 * index, loadEnd.signal)))
await sleep(CHART_MS)
await deploy.set('/shop/config/pool', 'workers=0')
await ops.sync('/')

await using browser = await chromium.launch({
  executablePath: process.env['CHROMIUM'] ?? '/usr/bin/chromium',
  args: ['--no-sandbox', '--disable-lcd-text'],
})
const page = await browser.newPage({ reducedMotion: 'reduce' })
const stage = new Stage(ensemble, ops, page, undefined)
await page.goto(`${stage.consoleUrl}#token=${PASSWORD}`)

for (const [name, hash, selector, height] of [
  ['overview', '#/', '.charts', 728],
  ['tree', '#/tree/kafka/brokers/ids/1', 'text=kafka1:9092', 625],
  ['history', '#/history/shop/config/pool', 'text=/^\\+ *workers=0/', 760],
] as const) {
  await page.setViewportSize({ width: 1200, height })
  await stage.open(hash)
  await page.locator(selector).first().waitFor()
  await page.screenshot({ path: join(PICTURES, `console-${name}.png`) })
}
loadEnd.abort()
await loads
