// Builds the manual as a static site in release/site. See --help.
//
// The site has every file that a reader can reach from the README. Its generator is VitePress, which is installed in site/.

import { execSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname, join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readCommandLine, UsageError } from '@tskeeper/harness/command-line'
import sirv from 'sirv'
import { playgroundPage } from './build/playground-page.ts'
import { linksOf, reachableFrom, replaceLinks } from './manual.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const GENERATOR = join(ROOT, 'site')
const PAGES = join(GENERATOR, 'pages')
const SITE = join(ROOT, 'release', 'site')
const INDEX = 'docs/README.md'
const PICTURE = /\.(?:png|svg)$/
const LANGUAGES: Readonly<Record<string, string>> = { '.ts': 'ts', '.mjs': 'js', '.json': 'json', '.yaml': 'yaml', '.sh': 'sh' }

const USAGE = `usage: docs:site [options]

Builds the manual as a static site in release/site, with search and the playground.

  --base PATH   for this directory of a host, as in /manual/ (/)
  --serve       also serve it on this machine, until Ctrl-C
  --port N      the port for --serve (a free one)`

const options = { base: { type: 'string', default: '/' }, serve: { type: 'boolean' }, port: { type: 'string' } } as const
const { values } = readCommandLine(USAGE, { options }, (commandLine) => {
  const { base, serve: isServed, port } = commandLine.values
  if (!/^\/(?:[\w-][\w.-]*\/)*$/.test(base))
    throw new UsageError(`--base ${base} must begin and end with a slash, as in /manual/`)
  if (isServed && base !== '/') throw new UsageError('--serve serves the site at /, so leave out --base')
  if (port !== undefined && !isServed) throw new UsageError('--port needs --serve')
  if (!/^\d+$/.test(port ?? '0') || Number(port) > 65_535) throw new UsageError(`--port ${port} must be a number from 0 to 65535`)
  return commandLine
})

// Listen first, so that a port in use is reported before the long build.
const address = values.serve ? await serve(values.port) : null
await writePages()
installGenerator()
execSync('npm run --silent build', { cwd: GENERATOR, stdio: 'inherit' })
console.log(SITE)
if (address !== null) console.log(address)

async function serve(wantedPort: string | undefined): Promise<string> {
  // `dev` looks each file up when it is requested, because the site is built later.
  const server = createServer(sirv(SITE, { dev: true })).listen(Number(wantedPort ?? 0), '127.0.0.1')
  await once(server, 'listening').catch((error: Error) =>
    fail(`The port ${wantedPort} cannot be used: ${error.message}. Choose another --port`),
  )
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
}

function fail(message: string): never {
  console.error(message)
  process.exit(1)
}

function read(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8')
}

function isDirectory(path: string): boolean {
  return statSync(join(ROOT, path)).isDirectory()
}

/** The path of a file or directory among the generator's pages. */
function pageOf(path: string): string {
  if (isDirectory(path)) return `${path}/index.md`
  return PICTURE.test(path) || path.endsWith('.md') ? path.replace(/(?<=^|\/)README\.md$/, 'index.md') : `${path}.md`
}

/** A directory becomes a list, and a source file a block of code, so that no link needs the address of a repository. */
function markdownOf(path: string): string {
  const linkTo = (target: string): string => `./${posix.relative(posix.dirname(pageOf(path)), pageOf(target))}`
  if (path.endsWith('.md')) {
    return replaceLinks(path, read(path), ({ target, anchor }) => linkTo(target) + (anchor === undefined ? '' : `#${anchor}`))
  }
  const head = `---\nsearch: false\n---\n\n# \`${path}\`\n\n`
  if (!isDirectory(path)) return `${head}\`\`\`\`${LANGUAGES[posix.extname(path)] ?? 'text'}\n${read(path)}\`\`\`\`\n`
  const names = readdirSync(join(ROOT, path)).filter((name) => !name.startsWith('.'))
  return head + names.map((name) => `- [\`${name}\`](${linkTo(`${path}/${name}`)})\n`).join('')
}

/** The chapters of the manual's index, each with the pages that it is the first to name. */
function sidebar(): object[] {
  const listed = new Set<string>()
  const [, ...chapters] = read(INDEX).split(/^## /m)
  return chapters.map((chapter, index) => {
    // The introduction names the pages that a new reader starts with.
    const text = index === 0 ? read(INDEX).split(/^## /m, 2).join('') : chapter
    const pages = linksOf(INDEX, text).flatMap(({ target }) => (listed.has(target) || !listed.add(target) ? [] : target))
    const items = pages.map((page) => ({
      text: /^# (.+)/m.exec(read(page))?.[1]?.replaceAll('`', ''),
      link: `/${pageOf(page).replace(/(?:index)?\.md$/, '')}`,
    }))
    return { text: chapter.split('\n')[0], collapsed: false, items }
  })
}

async function writePages(): Promise<void> {
  const write = (page: string, content: string | Buffer): void => {
    mkdirSync(dirname(join(PAGES, page)), { recursive: true })
    writeFileSync(join(PAGES, page), content)
  }
  let paths: string[]
  try {
    paths = reachableFrom(ROOT, 'README.md')
  } catch (error) {
    fail((error as Error).message)
  }
  rmSync(PAGES, { recursive: true, force: true })
  for (const path of paths) write(pageOf(path), PICTURE.test(path) ? readFileSync(join(ROOT, path)) : markdownOf(path))
  write('public/playground.html', await playgroundPage('docs/'))
  write('public/icon.svg', read('packages/console/src/icon.svg'))
  write('site.json', JSON.stringify({ base: values.base, outDir: SITE, sidebar: sidebar() }))
}

function installGenerator(): void {
  const wanted = join(GENERATOR, 'package-lock.json')
  const installed = join(GENERATOR, 'node_modules', 'installed-lock.json')
  if (existsSync(installed) && readFileSync(installed).equals(readFileSync(wanted))) return
  // Through a shell, because npm is a batch file on Windows.
  execSync('npm ci --ignore-scripts --include=dev', { cwd: GENERATOR, stdio: 'inherit' })
  cpSync(wanted, installed)
}
