// The playground as a file in Chromium.

import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { chromium } from 'playwright-core'
import { playgroundPage } from '../../../scripts/build/playground-page.ts'

const OFFLINE = ['--disable-background-networking', '--disable-component-update', '--disable-sync']

export async function openPlayground() {
  const executablePath = process.env['CHROMIUM'] ?? '/usr/bin/chromium'
  if (!existsSync(executablePath)) throw new Error(`there is no ${executablePath}: apt-get install chromium, or set CHROMIUM`)
  const html = await playgroundPage()
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-playground-'))
  const file = join(directory, 'playground.html')
  writeFileSync(file, html)
  const url = pathToFileURL(file).href
  const browser = await chromium.launch({ executablePath, args: ['--no-sandbox', '--disable-lcd-text', ...OFFLINE] })
  const page = await browser.newPage({ reducedMotion: 'reduce', offline: true })
  /** The errors that the browser reported, which include violations of the page's policy, and all requests but that for the page. */
  const complaints: string[] = []
  page.on('pageerror', (error) => complaints.push(error.message))
  page.on('console', (message) => message.type() === 'error' && complaints.push(message.text()))
  page.on('request', (request) => request.url().split('#')[0] === url || complaints.push(`asked for ${request.url()}`))
  await page.goto(url)
  const settle = async (): Promise<void> => {
    await page.waitForFunction(() => document.querySelector('main[aria-busy=false]') !== null)
  }
  await settle()
  return {
    html,
    page,
    complaints,
    settle,
    /** Follows a link, and waits for its replay. */
    async open(hash: string): Promise<void> {
      await page.evaluate(async (address) => {
        history.replaceState(null, '', '#elsewhere')
        const changed = new Promise((resolve) => addEventListener('hashchange', resolve, { once: true }))
        location.assign(address)
        await changed
      }, hash)
      await settle()
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await browser.close()
      rmSync(directory, { recursive: true })
    },
  }
}
