// Builds the manual's site for a directory of a host, and uses it in Chromium.

import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { extname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { type Browser, chromium, type Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { QUESTIONS } from './questions.ts'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const SITE = join(ROOT, 'release', 'site')
const BASE = '/manual/'
// Vitest's NODE_ENV would make it a build for development.
const BUILD_OPTIONS = { cwd: ROOT, env: { ...process.env, NODE_ENV: 'production' } }
const BUILD_SCRIPT = ['scripts/build-site.ts']
const TYPES: Record<string, string> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
}

/** The file that a static host has for an address, or null. */
function fileOf({ pathname }: URL): string | null {
  const file = join(SITE, decodeURIComponent(pathname.slice(BASE.length)), pathname.endsWith('/') ? 'index.html' : '')
  return pathname.startsWith(BASE) && existsSync(file) ? file : null
}

function pages(): string[] {
  return readdirSync(SITE, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.html'))
}

const server = createServer((request, response) => {
  const file = fileOf(new URL(request.url ?? '', home))
  if (file === null) response.writeHead(404).end()
  else response.writeHead(200, { 'content-type': TYPES[extname(file)] ?? 'application/octet-stream' }).end(readFileSync(file))
})
let home = ''
let browser: Browser

beforeAll(async () => {
  execFileSync('npm', ['run', '--silent', 'docs:site', '--', '--base', BASE], BUILD_OPTIONS)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  home = `http://127.0.0.1:${(server.address() as AddressInfo).port}${BASE}`
  const args = ['--no-sandbox', '--disable-background-networking', '--disable-component-update', '--disable-sync']
  browser = await chromium.launch({ executablePath: process.env['CHROMIUM'] ?? '/usr/bin/chromium', args })
})

afterAll(async () => {
  await browser?.close()
  server.close()
})

test('every page of the manual is in the site and in its navigation', () => {
  const manual = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' }).filter((path) => /\/.*\.md$/.test(path))
  const sidebar = /<aside class="VPSidebar[\s\S]*?<\/aside>/.exec(readFileSync(join(SITE, 'index.html'), 'utf8'))?.[0] ?? ''
  expect(manual.length).toBeGreaterThan(40)
  expect(manual.filter((page) => !sidebar.includes(`href="${BASE}docs/${page.replace(/md$/, 'html')}"`))).toEqual([])
})

test('every link leads to a file and an element of the site, and only links lead to other hosts', () => {
  const wrong = pages().flatMap((page) => {
    const html = readFileSync(join(SITE, page), 'utf8')
    return [...html.matchAll(/<(\w+)[^<>]* (?:href|src)="([^"]*)"/g)].flatMap(([, element, address = '']) => {
      const url = new URL(address, home + page)
      if (
        url.protocol === 'data:' ||
        page === 'playground.html' ||
        (element === 'a' && !url.href.startsWith(home) && address.startsWith('http'))
      )
        return []
      const file = url.href.startsWith(home) ? fileOf(url) : null
      const id = decodeURIComponent(url.hash.slice(1))
      return file !== null && (id === '' || readFileSync(file, 'utf8').includes(` id="${id}"`)) ? [] : `${page}: ${address}`
    })
  })
  expect(wrong).toEqual([])
})

async function visit(page: Page, path: string): Promise<void> {
  await page.goto(home + path)
  await page.waitForFunction(() => '__vue_app__' in (document.querySelector('#app') ?? {}))
}

/** Opens the search box. Returns a function that finds the first three hits for a question. */
async function openSearch(page: Page): Promise<(question: string) => Promise<URL[]>> {
  await visit(page, '')
  await page.getByRole('button', { name: 'Search' }).click()
  // Rendering the excerpts would take most of the time.
  await page.getByTitle('Display detailed list').click()
  const input = page.locator('#localsearch-input')
  const results = page.locator('.VPLocalSearchBox a.result')
  return async (question) => {
    await input.fill('')
    await results.first().waitFor({ state: 'detached' })
    await input.fill(question)
    await results.first().waitFor()
    const hits = await results.evaluateAll((links: HTMLAnchorElement[]) => links.slice(0, 3).map(({ href }) => href))
    return hits.map((hit) => new URL(hit))
  }
}

test('for 27 of 30 common questions, the right page is among the first three hits', async () => {
  const page = await browser.newPage()
  const search = await openSearch(page)
  const misses: string[] = []
  for (const [question, answers] of Object.entries(QUESTIONS)) {
    const hits = (await search(question)).map(({ pathname }) => pathname)
    const wanted = answers.map((answer) => (answer === 'README' ? BASE : `${BASE}docs/${answer}.html`))
    if (!hits.some((hit) => wanted.includes(hit))) misses.push(`${question}: ${hits.join(' ')}`)
  }
  await page.close()
  expect(Object.keys(QUESTIONS)).toHaveLength(30)
  expect(misses.length, misses.join('\n')).toBeLessThanOrEqual(3)
})

test('a search for a dead server finds how to replace it', async () => {
  await using page = await browser.newPage()
  const search = await openSearch(page)
  for (const question of ['dead member', 'server is dead', 'dead server', 'a member died', 'replace a failed server'])
    expect
      .soft(
        (await search(question)).map(({ hash }) => hash),
        question,
      )
      .toContain('#replace-a-member')
})

test.each([
  ['#limit-a-queue', 'throttle jobs', 'rate limit jobs', 'throttle a queue', 'slow down a queue'],
  ['#change-a-password', 'change password', 'rotate password', 'reset password', 'update password', 'forgot admin password'],
  ['#pause-a-queue', 'suspend a queue', 'halt job processing'],
  ['#delay-or-cancel-a-job', 'abort a job'],
  ['#failover-and-leader-transfer', 'change leader', 'switch the leader'],
  ['#add-a-member', 'resize cluster'],
])('everyday words find the section %s', async (section, ...questions) => {
  await using page = await browser.newPage()
  const search = await openSearch(page)
  for (const question of questions)
    expect
      .soft(
        (await search(question)).map(({ hash }) => hash),
        question,
      )
      .toContain(section)
})

test.each([
  ['jobs per minute', 'queues.html#limit-a-queue'],
  ['daily job', 'schedules.html'],
  ['background jobs', 'queues.html'],
  ['singleton', 'recipes.html#leader-election'],
])('a search for "%s" finds %s', async (question, place) => {
  await using page = await browser.newPage()
  const search = await openSearch(page)
  const hits = (await search(question)).map(({ href }) => href)
  expect(hits).toContainEqual(expect.stringContaining(`docs/using/${place}`))
})

test.each(['light', 'dark'] as const)(
  'in the %s scheme, text and every colour of code have enough contrast',
  async (colorScheme) => {
    const styles = pages().flatMap((path) => readFileSync(join(SITE, path), 'utf8').match(/--shiki-light:[^"]+/g) ?? [])
    expect(new Set(styles).size).toBeGreaterThan(5)
    await using page = await browser.newPage({ colorScheme, reducedMotion: 'reduce' })
    await visit(page, 'docs/using/guide.html')
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'))
    const findings = await page.evaluate(
      async (used) => {
        // One code block gets a sample of each style of the whole site.
        document
          .querySelector('pre code')
          ?.insertAdjacentHTML('beforeend', used.map((style) => `\n<span style="${style}">sample</span>`).join(''))
        const { axe } = window as unknown as { axe: typeof import('axe-core') }
        const { violations } = await axe.run(document, { runOnly: 'color-contrast' })
        return violations.flatMap(({ nodes }) => nodes.map(({ html, any }) => `${html}: ${any[0]?.message}`))
      },
      [...new Set(styles)],
    )
    expect(findings).toEqual([])
  },
)

test('the copy button copies the commands of a terminal session, and the whole of any other block', async () => {
  await using page = await browser.newPage({ permissions: ['clipboard-read', 'clipboard-write'] })
  const copy = async (path: string, text: string): Promise<string> => {
    await visit(page, `docs/${path}.html`)
    const button = page.locator('div[class*="language-"]', { hasText: text }).first().locator('button.copy')
    await button.click()
    await button.and(page.locator('.copied')).waitFor()
    return page.evaluate(() => navigator.clipboard.readText())
  }
  expect(await copy('operating/runbook', '$ tskeeper status')).toBe('set -a; . ensemble/admin.env; set +a\ntskeeper status')
  expect(await copy('using/shell', '$ tskeeper shell')).toBe(
    'tskeeper shell --json get /app/config\ntskeeper shell --json get /nope',
  )
  expect(await copy('operating/runbook', 'member replace 3')).toBe(
    '# zk1\ntskeeper member replace 3 --config /etc/tskeeper/zoo.cfg',
  )
  const prompted = pages().flatMap((path) =>
    [...readFileSync(join(SITE, path), 'utf8').matchAll(/<code>(<span class="line">.*?)<\/code>/gs)]
      .filter(([, html = '']) => path.startsWith('docs/') && /^\$ /m.test(html.replaceAll(/<[^>]*>/g, '')))
      .map(() => path),
  )
  expect(prompted, 'pages with a block whose prompts would be copied').toEqual([])
})

describe.each([
  { size: 'desktop', width: 1440, height: 900 },
  { size: 'phone', width: 375, height: 740 },
])('on a $size', ({ size, width, height }) => {
  const complaints: string[] = []
  let page: Page

  beforeAll(async () => {
    page = await browser.newPage({ viewport: { width, height }, reducedMotion: 'reduce' })
    page.on('pageerror', (error) => complaints.push(error.message))
    page.on('console', (message) => message.type() === 'error' && complaints.push(`${page.url()}: ${message.text()}`))
    await page.route(
      (url) => !url.href.startsWith(home),
      (route) => {
        complaints.push(`asked for ${route.request().url()}`)
        return route.abort()
      },
    )
  })

  const open = (path: string): Promise<void> => visit(page, path)

  async function save(name: string): Promise<void> {
    const directory = process.env['TSKEEPER_SCREENSHOTS']
    if (directory === undefined) return
    mkdirSync(directory, { recursive: true })
    await page.screenshot({ path: join(directory, `site-${name}-${size}.png`), animations: 'disabled' })
  }

  test('the navigation leads to a page', async () => {
    await open('')
    await save('home')
    if (size === 'phone') await page.getByRole('button', { name: 'Menu', exact: true }).click()
    const cutOff = await page.locator('.VPSidebar').evaluate((bar) => {
      const links = [...bar.querySelectorAll('a')]
      return links
        .filter((link) => link.getBoundingClientRect().right > bar.getBoundingClientRect().right)
        .map(({ text }) => text)
    })
    expect(cutOff).toEqual([])
    await page.locator('.VPSidebar a[href$="/recipes.html"]').first().click()
    await page.waitForSelector('h2#distributed-locks')
    await save('page')
    expect(page.url()).toBe(`${home}docs/using/recipes.html`)
  })

  test('the search finds a setting', async () => {
    await open('docs/')
    await save('index')
    await page.getByRole('button', { name: 'Search' }).click()
    await page.locator('#localsearch-input').fill('maxClientCnxns')
    const result = page.locator('.VPLocalSearchBox a[href*="/configuration.html#"]').first()
    await result.waitFor()
    await result.locator('.excerpt').waitFor()
    await save('search')
    await result.click()
    await page.waitForURL(/configuration\.html#/)
    await page.locator('main table', { hasText: 'maxClientCnxns' }).first().waitFor()
    await save('result')
    const hiddenWidths = await page
      .locator('main table')
      .evaluateAll((all) => all.map((one) => one.scrollWidth - one.clientWidth))
    expect(Math.max(...hiddenWidths), 'the explanations of the settings need no scrolling').toBeLessThanOrEqual(1)
  })

  test('the playground runs, and links back', async () => {
    await open('')
    if (size === 'phone') await page.getByRole('button', { name: 'mobile navigation' }).click()
    await page.getByRole('link', { name: 'Playground', exact: true }).filter({ visible: true }).click()
    await page.waitForSelector('.machine.server')
    await save('playground')
    await page.getByRole('link', { name: 'Manual', exact: true }).click()
    await page.waitForURL(`${home}docs/`)
  })

  test('no page of the manual is wider than the window, cuts off a table, lacks a picture, reports an error or loads from another host', async () => {
    for (const path of pages().filter((one) => /^docs\/|^[A-Z]+\.html$/.test(one))) {
      await open(path)
      expect(await page.evaluate(() => document.documentElement.scrollWidth), path).toBeLessThanOrEqual(width)
      const faulty = await page.evaluate(() =>
        [
          ...[...document.querySelectorAll('table')].filter((table) => table.scrollWidth > table.clientWidth + 1),
          ...[...document.images].filter((image) => image.complete && image.naturalWidth === 0),
        ].map(({ outerHTML }) => outerHTML.slice(0, 120)),
      )
      complaints.push(...faulty.map((element) => `${path}: ${element}`))
    }
    expect(complaints).toEqual([])
  })
})

test('a port that cannot be used is refused with the reason', () => {
  const refusal = (...words: string[]): string => {
    const { status, stderr } = spawnSync(process.execPath, [...BUILD_SCRIPT, ...words], { ...BUILD_OPTIONS, encoding: 'utf8' })
    expect(status).toBe(1)
    return stderr
  }
  const { port } = new URL(home)
  expect(refusal('--serve', '--port', port)).toMatch(new RegExp(`${port}.* in use.*--port`))
  expect(refusal('--serve', '--port', '65536')).toContain('--port 65536 must be a number from 0 to 65535')
  expect(refusal('--port', '8000')).toContain('--port needs --serve')
})

// This test is the last, because it builds the site again for another base.
test('--serve serves the site on the port that --port names', async () => {
  const { port } = new URL(home)
  server.closeAllConnections()
  await once(server.close(), 'close')
  const child = spawn(process.execPath, [...BUILD_SCRIPT, '--serve', '--port', port], {
    ...BUILD_OPTIONS,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill())
  const address = `http://127.0.0.1:${port}/`
  for await (const line of createInterface(child.stdout)) if (line === address) break
  await using page = await browser.newPage()
  await page.goto(`${address}docs/using/recipes.html`)
  expect(await page.locator('h2#distributed-locks').count()).toBe(1)
})
