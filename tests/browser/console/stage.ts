// The fixture of the browser suite: an ensemble of processes, a client, a page, and the checks for a view.

import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { ZooKeeper } from '@tskeeper/client'
import { type Browser, chromium, type LaunchOptions, type Locator, type Page } from 'playwright-core'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { freePortPair } from '../../support/server-process.ts'

export const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
export const WIDE = { width: 1280, height: 860 }
export const NARROW = { width: 390, height: 844 }
export const PASSWORD = 'stripes'
const TAB_STOPS_MAX = 60

/** Configures three members whose consoles can link to each other, without starting them. */
export async function planEnsemble(settings: Readonly<Record<string, string | number>> = {}): Promise<ProcessEnsemble> {
  const ensemble: ProcessEnsemble = await ProcessEnsemble.plan([{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }], {
    config: {
      'admin.enableServer': 'true',
      'admin.serverAddress': '127.0.0.1',
      'console.password': PASSWORD,
      maxSessionTimeout: 120_000,
      syncLimit: 20,
      ...settings,
    },
    memberConfig: (id) => ({ 'admin.serverPort': adminPort(ensemble, id) }),
  })
  for (const [id, ports] of ensemble.ports) ensemble.ports.set(id, { ...ports, client: await freePortPair() })
  return ensemble
}

export function adminPort(ensemble: ProcessEnsemble, id: number): number {
  return ensemble.portsOf(id).client + 1
}

export async function launchBrowser(options: LaunchOptions = {}): Promise<Browser> {
  const executablePath = process.env['CHROMIUM'] ?? '/usr/bin/chromium'
  if (!existsSync(executablePath)) throw new Error(`there is no ${executablePath}: apt-get install chromium, or set CHROMIUM`)
  return chromium.launch({ executablePath, args: ['--no-sandbox'], ...options })
}

export class Stage {
  readonly ensemble: ProcessEnsemble
  /** Connected to server 1 as the user `ops`. */
  readonly client: ZooKeeper
  /** Shows the console of server 1. */
  readonly page: Page
  readonly consoleUrl: string
  /** The errors that the browser reported. */
  readonly complaints: string[] = []
  /** The directory for screenshots, if they were requested. */
  readonly pictures: string | undefined

  constructor(ensemble: ProcessEnsemble, client: ZooKeeper, page: Page, pictures: string | undefined) {
    this.ensemble = ensemble
    this.client = client
    this.page = page
    this.pictures = pictures
    this.consoleUrl = `http://127.0.0.1:${adminPort(ensemble, 1)}/console/`
    page.on('pageerror', (error) => this.complaints.push(error.message))
    page.on('console', (message) => {
      // The suite causes these error responses on purpose.
      if (message.type() === 'error' && !message.text().includes('Failed to load resource')) this.complaints.push(message.text())
    })
    page.on('request', (request) => {
      if (new URL(request.url()).host !== new URL(this.consoleUrl).host) this.complaints.push(`asked for ${request.url()}`)
    })
  }

  /** Navigates to a fragment, and waits until the view has loaded. */
  async open(hash: string): Promise<void> {
    await this.page.evaluate(async (address) => {
      if (location.hash === address) return
      const changed = new Promise((resolve) => addEventListener('hashchange', resolve, { once: true }))
      location.assign(address)
      await changed
    }, hash)
    await this.page.waitForFunction(
      () => document.querySelector('main h1') !== null && document.querySelector('.waiting') === null,
    )
  }

  /** Moves the focus to an element with the Tab key alone. */
  async tabTo(target: Locator): Promise<void> {
    for (let count = 0; !(await target.evaluate((element) => element === document.activeElement)); count++) {
      assert.ok(count < TAB_STOPS_MAX, 'the element cannot be reached with the Tab key')
      await this.page.keyboard.press('Tab')
    }
  }

  async goTo(path: string): Promise<void> {
    await this.page.getByLabel('Go to a path, or search the whole tree').fill(path)
    await this.page.keyboard.press('Enter')
    await this.page
      .getByRole('heading', { name: path.slice(path.lastIndexOf('/') + 1) })
      .first()
      .waitFor()
  }

  async keepPicture(name: string): Promise<void> {
    if (this.pictures !== undefined)
      await this.page.screenshot({
        path: join(this.pictures, `${name}.png`),
        fullPage: (await this.page.getByRole('dialog').count()) === 0,
      })
  }

  /** Checks the view on a wide and on a narrow screen. */
  async checkWidths(name: string): Promise<void> {
    await this.page.setViewportSize(NARROW)
    await this.checkView(`${name}-${NARROW.width}`)
    await this.page.setViewportSize(WIDE)
    await this.checkView(name)
  }

  async checkView(name: string): Promise<void> {
    const page = this.page
    await this.keepPicture(name)
    const findings = await page.evaluate(async () => {
      const { axe } = window as unknown as { axe: typeof import('axe-core') }
      const { violations } = await axe.run(document, { resultTypes: ['violations'] })
      const overflow = document.documentElement.scrollWidth - innerWidth
      const found = violations.map(
        ({ id, nodes }) =>
          `${id}: ${nodes
            .map(({ html }) => html)
            .slice(0, 3)
            .join(' ')}`,
      )
      return overflow > 0 ? [...found, `wider than the window by ${overflow}`] : found
    })
    assert.deepEqual(findings, [], name)
  }
}
