// `npm run tarball`: packs the package `tskeeper` and the optional packages into the directory `release`, and prints their paths.
//
// `npm pack` alone would publish the checkout's manifest. Its script `prepare` serves installs from git, but in a tarball it makes package
// managers warn of a blocked script.

import { execSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readCommandLine } from '@tskeeper/harness/command-line'
import { OPTIONAL_PACKAGES } from '../build/libraries.ts'
import { reachableFrom } from '../manual.ts'
import { copyPublished } from './copy-published.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const RELEASE = join(ROOT, 'release')
/** Without `files`, npm packs all that `copyPackage` has copied. */
const CHECKOUT_FIELDS = ['scripts', 'devDependencies', 'workspaces', 'allowScripts', 'files', '//']
/** The export condition with which a checkout runs its sources. */
const SOURCE_CONDITION = '@tskeeper/source'

/** Packs the present build, and returns the paths of the tarballs. */
export function packTarballs(): string[] {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-packages-'))
  try {
    // The manual links to some sources, too.
    copyPackage(ROOT, join(directory, 'tskeeper'), reachableFrom(ROOT, 'README.md'))
    const optional = Object.keys(OPTIONAL_PACKAGES)
    for (const name of optional) copyPackage(join(ROOT, 'packages', name), join(directory, name))

    // Through a shell, because npm is a batch file on Windows.
    const command = `npm pack --silent ${['tskeeper', ...optional].map((name) => `./${name}`).join(' ')}`
    const names = execSync(command, { cwd: directory, encoding: 'utf8' }).trim().split(/\r?\n/)
    mkdirSync(RELEASE, { recursive: true })
    for (const name of names) cpSync(join(directory, name), join(RELEASE, name))
    return names.map((name) => join(RELEASE, name))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** Copies the published files of a package, and gives them a manifest without the parts that only a checkout needs. */
function copyPackage(source: string, target: string, morePaths: readonly string[] = []): void {
  const text = readFileSync(join(source, 'package.json'), 'utf8')
  const manifest = JSON.parse(text, (key, value: unknown) => (key === SOURCE_CONDITION ? undefined : value))
  copyPublished(source, [...manifest.files, 'LICENSE', 'README.md', ...morePaths], target)
  for (const field of CHECKOUT_FIELDS) delete manifest[field]
  writeFileSync(join(target, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
}

if (import.meta.main) {
  readCommandLine('usage: tarball\n\nPacks the packages into the directory release, and prints their paths.', {}, () => undefined)
  console.log(packTarballs().join('\n'))
}
