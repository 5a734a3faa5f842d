// Tests the playground in a real browser, from a file and offline. The suite needs Debian's package `chromium`, or the path of a Chromium
// in the variable CHROMIUM. It saves screenshots of every lesson if TSKEEPER_SCREENSHOTS names a directory.

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { scenarioOfSeed, simulate } from '@tskeeper/simulator'
import type { Locator, Page } from 'playwright-core'
import { afterEach, aroundAll, expect, test } from 'vitest'
import { LESSONS } from '../../../packages/playground/src/permalink.ts'
import { failingScenario, playLesson } from '../../../packages/playground/test/play.ts'
import { doubleClick } from '../double-click.ts'
import { openPlayground } from './browser.ts'

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const PICTURES = process.env['TSKEEPER_SCREENSHOTS']
const LOOKS = [
  { width: 1280, colorScheme: 'light' },
  { width: 390, colorScheme: 'dark' },
  { width: 1280, colorScheme: 'dark' },
  { width: 390, colorScheme: 'light' },
] as const
/** The first seeds, and those with the rarer features: stalls, a burst, and leases. */
const SEEDS = [...Array.from({ length: 17 }, (_, index) => index + 1), 492, 2631, 19]

let playground: Awaited<ReturnType<typeof openPlayground>>
let page: Page

aroundAll(async (runTests) => {
  await using opened = await openPlayground()
  playground = opened
  page = opened.page
  await page.evaluate(AXE)
  await runTests()
})

afterEach(() => expect(playground.complaints.splice(0)).toEqual([]))

async function look({ width, colorScheme }: (typeof LOOKS)[number]): Promise<void> {
  await page.setViewportSize({ width, height: 860 })
  await page.emulateMedia({ colorScheme })
  await page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))))
}

let viewCount = 0

/** The views take turns with the widths and colours, because axe-core is slow. */
async function checkView(name: string): Promise<void> {
  for (const one of PICTURES === undefined ? [] : LOOKS) {
    await look(one)
    await page.screenshot({ path: join(PICTURES ?? '', `${name}-${one.width}-${one.colorScheme}.png`), fullPage: true })
  }
  await look(LOOKS[viewCount++ % LOOKS.length] ?? LOOKS[0])
  const findings = await page.evaluate(async () => {
    const { axe } = window as unknown as { axe: typeof import('axe-core') }
    const { violations } = await axe.run(document, { resultTypes: ['violations'] })
    const found = violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`)
    return document.documentElement.scrollWidth > innerWidth ? [...found, 'wider than the window'] : found
  })
  expect(findings, name).toEqual([])
}

/** Reaches a control with the Tab key alone. */
async function tabTo(target: Locator): Promise<void> {
  for (let count = 0; !(await target.evaluate((element) => element === document.activeElement)); count++) {
    expect(count).toBeLessThan(150)
    await page.keyboard.press('Tab')
  }
}

async function press(name: string | RegExp): Promise<void> {
  await tabTo(page.getByRole('button', { name, exact: true }).first())
  await page.keyboard.press('Enter')
  await playground.settle()
}

test('the file has less than 800 KB gzipped', () => {
  expect(gzipSync(playground.html).length).toBeLessThan(800_000)
})

test.each(LESSONS)('the lesson $id is played by keyboard, with the same results and hash as in Node', async ({ id, steps }) => {
  const expected = await playLesson(id)
  await playground.open(`#view=${id}`)
  await tabTo(page.locator('#next'))
  for (const [index, finding] of expected.findings.entries()) {
    await page.keyboard.press('Enter')
    await playground.settle()
    // One step plays at its own speed. The others may end between checking the button and pressing a key, so the page itself skips them.
    if (id !== 'write' || index !== 0) await page.evaluate(() => document.querySelector<HTMLElement>('#next:not(.main)')?.click())
    await page.getByRole('status').getByText(finding).waitFor()
    await playground.settle()
    if (index === steps.length - 2) await checkView(id)
  }
  expect(await page.textContent('#hash')).toBe(expected.player.run?.hash)
  expect(new URL(page.url()).hash).toBe(expected.address.text)
})

test.each(LESSONS)('on a phone, no two labels overlap in the picture of the lesson $id', async ({ id }) => {
  const { progress, address } = await playLesson(id)
  await page.setViewportSize({ width: 360, height: 860 })
  const overlaps: string[] = []
  for (const { beganMs } of progress) {
    await playground.open(address.text.replace(/&at=[\d.]+/, `&at=${beganMs}`))
    for (let count = 0; count < 15; count++) {
      await page.getByRole('button', { name: 'Next message' }).dispatchEvent('click')
      await playground.settle()
      overlaps.push(...(await page.evaluate(overlappingLabels)))
    }
  }
  expect([...new Set(overlaps)]).toEqual([])
})

/** Runs in the page. */
function overlappingLabels(): string[] {
  const labels = [...document.querySelectorAll('.picture :is(.machine, .envelope, text)')].filter((one) => one.textContent)
  const frame = document.querySelector('.picture')?.getBoundingClientRect() as DOMRect
  return labels.flatMap((one, index) => {
    const box = one.getBoundingClientRect()
    if (box.left < frame.left - 1 || box.right > frame.right + 1) return `${one.textContent} is cut off`
    if (one.matches('.machine') && one.scrollWidth > one.clientWidth) return `${one.textContent} is wider than its box`
    return labels.slice(index + 1).flatMap((other) => {
      const { left, right, top, bottom } = other.getBoundingClientRect()
      const depth = Math.min(right - box.left, box.right - left, bottom - box.top, box.bottom - top)
      return depth > 1 ? `${one.textContent} overlaps ${other.textContent}` : []
    })
  })
}

test('"Start again" leaves the focus on the button of the first step', async () => {
  await playground.open('#view=write&at=2100&do=[[2000,"step"]]')
  await press('Start again')
  await page.locator('#next:focus').getByText('Send create /config v1').waitFor()
})

test('the focus stays in the picture when the focused message arrives', async () => {
  await playground.open('#view=write&at=2025&do=[[2000,"step"]]')
  await page.getByRole('button', { name: /^request, from/ }).focus()
  await page.getByRole('button', { name: 'Next message' }).dispatchEvent('click')
  await playground.settle()
  expect(await page.locator('.stage:focus').count()).toBe(1)
})

test('20 seeds of the simulator give the same hash as in Node', async () => {
  for (const seed of SEEDS) {
    const [{ hash }] = await Promise.all([
      simulate(scenarioOfSeed(seed)),
      playground.open(`#view=simulator&seed=${seed}&at=300000`),
    ])
    expect([seed, await page.textContent('#hash')]).toEqual([seed, hash])
    expect(await page.getByRole('status').textContent()).toMatch(/^Passed/)
  }
})

test('a failing scenario opens, and stops at its failure', async () => {
  const buffer = Buffer.from(JSON.stringify(failingScenario()))
  await playground.open('#view=simulator')
  await page.locator('[type=file]').setInputFiles({ name: 'short.json', mimeType: 'application/json', buffer })
  await page.getByText('Simulator: short.json').waitFor()
  await page.click('#next')
  await page.getByText(/^Failed at .* connections are kept/).waitFor()
  await checkView('simulator')
})

test('free play works by keyboard: a command, steps in both directions, and the fields of a message', async () => {
  await playground.open('#view=free&voters=5&observers=1')
  await page.getByLabel('Speed').selectOption('Real time')
  await page.getByRole('link', { name: 'Free play' }).focus()
  await tabTo(page.getByLabel('Command for client A'))
  await page.keyboard.type('create /a hello\n')
  await page.locator('.calls').getByText('created /a').waitFor()
  await playground.open('#view=free&voters=5&observers=1&at=2045&do=[[2000,"type","A","create /a hello"]]')
  await press('Next message')
  const hash = await page.textContent('#hash')
  await press('Next message')
  await page.keyboard.press('Shift+Tab')
  await page.keyboard.press('Shift+Tab')
  await press('Back')
  expect(await page.textContent('#hash')).toBe(hash)
  await press('proposal 1:4')
  await page.getByRole('dialog').getByText('create /a').waitFor()
  await checkView('free')
  await page.keyboard.press('Escape')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
})

const card = (id: number): Locator => page.getByRole('region', { name: `Server ${id}`, exact: true })

async function reload(): Promise<void> {
  await page.reload()
  await playground.settle()
  await page.evaluate(AXE)
}

test('a reload shows a write that has finished while time runs', async () => {
  await playground.open('#view=free')
  await page.getByLabel('Speed').selectOption('Real time')
  await page.getByLabel('Client', { exact: true }).selectOption('B')
  await page.getByLabel('Command for client B').fill('create /a hello')
  await page.keyboard.press('Enter')
  await page.locator('.calls').getByText('created /a').waitFor()
  await reload()
  expect(await page.locator('.calls').textContent()).toBe('create /a hello → created /a')
  expect(await card(3).locator('.tree').textContent()).toBe('/a"hello"')
})

test('the link of the open view keeps the run', async () => {
  await playground.open('#view=free&at=3000&do=[[2000,"type","A","create /a hello"]]')
  await page.getByRole('link', { name: 'Free play' }).click()
  await reload()
  expect(await card(3).locator('.tree').textContent()).toBe('/a"hello"')
})

test('a reload keeps the open message and the heartbeats', async () => {
  await playground.open('#view=write&at=2050&do=[[2000,"step"]]')
  await page.getByLabel('Heartbeats').click()
  await press(/^proposal/)
  const shown = await page.textContent('main')
  await reload()
  expect(await page.textContent('main')).toBe(shown)
  expect(await page.getByRole('dialog').textContent()).toContain('create /config')
  expect(await page.getByLabel('Heartbeats').isChecked()).toBe(true)
})

test('the tree of a restarted server does not show an uncommitted write', async () => {
  const actions =
    '[2000,"type","B","create /kept"],[2500,"isolate","3"],[2500,"type","B","create /lost"],[2600,"kill","3"],[2700,"start","3"]'
  await playground.open(`#view=free&at=3500&do=[${actions}]`)
  expect(await card(3).locator('.log .open').textContent()).toContain('create /lost')
  expect(await card(3).locator('.tree').textContent()).toMatch(/^no reads until a leader/)
  await checkView('restarted')
  await playground.open(`#view=free&at=20000&do=[${actions},[8000,"rejoin","3"]]`)
  expect(await card(3).locator('.tree').textContent()).toBe('/kept')
})

test('reconnecting one server leaves another cut off', async () => {
  const offers = (): Promise<string[]> => page.locator('.servers button', { hasText: /Reconnect|Cut off/ }).allTextContents()
  await playground.open('#view=free&at=2100&do=[[2000,"isolate","1"],[2000,"isolate","2"]]')
  expect(await offers()).toEqual(['Reconnect', 'Reconnect', 'Cut off'])
  await press('Reconnect: server 1')
  expect(await offers()).toEqual(['Cut off', 'Reconnect', 'Cut off'])
  expect(await page.locator('.picture .cut').count()).toBe(2)
})

test.each([
  ['Kill: server 1', 'Start: server 1'],
  ['Pause: client A', 'Resume: client A'],
  ['Cut off: server 2', 'Reconnect: server 2'],
  ['Cut this link', 'Repair this link'],
])('a double click on "%s" acts once', async (name, opposite) => {
  await playground.open('#view=free')
  await doubleClick(page.getByRole('button', { name }), playground.settle)
  const actions = new URLSearchParams(new URL(page.url()).hash).get('do')
  expect(JSON.parse(actions ?? '[]')).toHaveLength(1)
  expect(await page.getByRole('button', { name: opposite }).count()).toBe(1)
})

test.each(['Next message', 'Back'])('a double click on "%s" takes two steps', async (name) => {
  const link = '#view=free&at=2070&do=[[2000,"type","A","create /a"]]'
  await playground.open(link)
  await press(name)
  await press(name)
  const expected = await page.textContent('#clock')
  await playground.open(link)
  await doubleClick(page.getByRole('button', { name, exact: true }), playground.settle)
  expect(await page.textContent('#clock')).toBe(expected)
})

test('one button repairs all links', async () => {
  await playground.open('#view=free&voters=5&at=2100&do=[[2000,"cut","1","3"],[2000,"isolate","2"],[2000,"cut","A","4"]]')
  expect(await page.locator('.picture .cut').count()).toBe(6)
  await press('Repair all links')
  expect(await page.locator('.picture .cut').count()).toBe(0)
  expect(await page.getByRole('button', { name: 'Repair all links' }).getAttribute('aria-disabled')).toBe('true')
})

test.each([
  { chosen: 'client B – server 5', shown: 'server 1 – server 2', action: '"cut","1","2"' },
  { chosen: 'server 2 – server 3', shown: 'server 2 – server 3', action: '"cut","2","3"' },
])('with fewer voters, the choice of $chosen shows and cuts $shown', async ({ chosen, shown, action }) => {
  const links = page.getByLabel('Link', { exact: true })
  await playground.open('#view=free&voters=5')
  await links.selectOption({ label: chosen })
  await page.getByLabel('voters', { exact: true }).selectOption('3')
  await card(4).waitFor({ state: 'detached' })
  expect(await links.locator(':checked').allTextContents()).toEqual([shown])
  await press('Cut this link')
  expect(decodeURIComponent(page.url())).toContain(action)
})

test.each(['free', 'write'])('in the view %s, "Start again" asks before it discards the actions of a visitor', async (view) => {
  await playground.open(`#view=${view}&at=2500&do=[[2000,"type","A","create /a"],[2400,"step"]]`)
  const seed = page.getByLabel('Seed')
  const state = async (): Promise<unknown[]> => [
    await card(1).locator('.tree').textContent(),
    await seed.evaluateAll((fields: HTMLInputElement[]) => fields.map(({ value }) => value)),
  ]
  for (const [answer, tree, shownSeed] of [
    ['dismiss', '/a', '1'],
    ['accept', 'empty', '7'],
  ] as const) {
    if (view === 'free') await seed.fill('7')
    const answered = page.waitForEvent('dialog').then((question) => question[answer]())
    await Promise.all([press('Start again'), answered])
    await expect.poll(state).toEqual([tree, view === 'free' ? [shownSeed] : []])
  }
})

test.each([
  { name: 'voters', before: '3', after: '4' },
  { name: 'observers', before: '0', after: '1' },
])('changing the $name asks before it discards a run', async ({ name, before, after }) => {
  const choice = page.getByLabel(name, { exact: true })
  await playground.open('#view=free&at=2500&do=[[2000,"type","A","create /a"]]')
  page.once('dialog', (question) => void question.dismiss())
  await choice.selectOption(after)
  await playground.settle()
  expect([await choice.inputValue(), await card(1).locator('.tree').textContent()]).toEqual([before, '/a'])
  page.once('dialog', (question) => void question.accept())
  await choice.selectOption(after)
  await card(4).waitFor()
  // A run without actions has nothing to lose.
  await choice.selectOption(before)
  await card(4).waitFor({ state: 'detached' })
})

test.each([1280, 900, 390])("at a width of %i, a message's details are in view and cover nothing", async (width) => {
  await page.setViewportSize({ width, height: 800 })
  await playground.open('#view=write&at=2050&do=[[2000,"step"]]')
  await page.locator('.picture .envelope').first().click()
  await page.locator('.details button:focus').waitFor()
  if (PICTURES !== undefined) await page.screenshot({ path: join(PICTURES, `details-${width}.png`) })
  const faults = await page.getByRole('dialog').evaluate((details) => {
    const box = details.getBoundingClientRect()
    const covered = [...document.querySelectorAll('.guide, .picture, .time, .server-card')].filter((one) => {
      const { left, right, top, bottom } = one.getBoundingClientRect()
      return Math.min(right - box.left, box.right - left, bottom - box.top, box.bottom - top) > 1
    })
    return [...covered.map(({ className }) => className), ...(box.top < 0 || box.bottom > innerHeight + 1 ? ['out of view'] : [])]
  })
  expect(faults).toEqual([])
})

test('messages travel, unless the visitor prefers reduced motion', async () => {
  const placeAt = async (atMs: number): Promise<unknown> => {
    await playground.open(`#view=write&at=${atMs}&do=[[2000,"step"]]`)
    return page.getByRole('button', { name: /^request, from/ }).getAttribute('style')
  }
  await look(LOOKS[0])
  expect(await placeAt(2025)).toBe(await placeAt(2033))
  await page.emulateMedia({ reducedMotion: 'no-preference' })
  expect(await placeAt(2025)).not.toBe(await placeAt(2033))
  await page.emulateMedia({ reducedMotion: 'reduce' })
})

test('text from a node or a link stays text', async () => {
  const markup = '<img src=x onerror=alert(1)>'
  const actions = [[2000, 'type', 'A', `create /<b>${'w'.repeat(80)} ${markup}\u202e`]]
  await playground.open(`#view=free&at=2500&do=${encodeURIComponent(JSON.stringify(actions))}`)
  expect(await page.locator('.tree').first().textContent()).toBe(`/<b>${'w'.repeat(80)}"${markup}U+202E"`)
  expect(await page.locator('img').count()).toBe(0)
  viewCount = 1
  await checkView('text')
  await playground.open(`#view=${encodeURIComponent(markup)}`)
  expect(await page.getByRole('alert').textContent()).toContain(`There is no view "${markup}"`)
  expect(await page.locator('img').count()).toBe(0)
})

test("a link's length and time are bounded, and time ends at its bound", async () => {
  await playground.open(`#${'x'.repeat(100_000)}`)
  expect(await page.getByRole('alert').textContent()).toContain('may have 8000 characters')
  await playground.open('#view=free&at=300001')
  expect(await page.getByRole('alert').textContent()).toContain('from 0 to 300000')
  await playground.open('#view=free&at=299999')
  await page.getByRole('button', { name: 'Next message' }).click()
  await page.getByText('This run has reached its limit of 300 s').waitFor()
  await page.getByRole('button', { name: 'Kill: server 1' }).click()
  await playground.settle()
  expect(await page.getByRole('alert').textContent()).toContain('limit of 300 s')
  expect(await page.textContent('#clock')).toBe('300.000 s')
})
