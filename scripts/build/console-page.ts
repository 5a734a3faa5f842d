// Bundles the console's page into a few static files. Their names contain a hash of their content, so browsers may cache them
// forever.

import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { bundleScript, bundleStyle } from './browser.ts'
import { sourcePath } from './bundle.ts'

const SOURCES = sourcePath('console/src')

/** The bundle contains these packages, so their licences must come with the page. */
const FOREIGN_PACKAGES = ['diff', 'preact']

/** The text of each file by its name. Each copy of the server gets the same page. */
let bundling: Promise<Map<string, string>> | undefined

/** Writes `index.html` and the files that it names. */
export async function writeConsolePage(directory: string): Promise<void> {
  bundling ??= bundlePage()
  mkdirSync(directory, { recursive: true })
  for (const [name, text] of await bundling) writeFileSync(join(directory, name), text)
}

async function bundlePage(): Promise<Map<string, string>> {
  const assets = {
    'page.js': (await bundleScript(join(SOURCES, 'main.tsx'))).code,
    'style.css': bundleStyle(join(SOURCES, 'style/page.css')),
    'icon.svg': readFileSync(join(SOURCES, 'icon.svg'), 'utf8'),
  }
  const files = new Map<string, string>()
  let page = readFileSync(join(SOURCES, 'index.html'), 'utf8')
  for (const [name, text] of Object.entries(assets)) {
    const hash = createHash('sha256').update(text).digest('hex').slice(0, 10)
    const hashedName = name.replace('.', `-${hash}.`)
    if (!page.includes(`"${name}"`)) throw new Error(`index.html does not name ${name}`)
    page = page.replace(`"${name}"`, `"${hashedName}"`)
    files.set(hashedName, text)
  }
  files.set('index.html', page)
  files.set('THIRD-PARTY-LICENSES.txt', FOREIGN_PACKAGES.map(licenseOf).join('\n'))
  return files
}

function licenseOf(name: string): string {
  const directory = dirname(createRequire(import.meta.url).resolve(`${name}/package.json`))
  return `${name}\n\n${readFileSync(join(directory, 'LICENSE'), 'utf8')}`
}
