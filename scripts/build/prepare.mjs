// npm runs this script as `prepare`: after `npm ci` in a checkout, and in the temporary clone of an installation from the
// repository. `npm run tarball` runs it, too, so that it works in a new clone. It is JavaScript, so that an old Node gets to the check.
//
// `npm install --global` (npm 11) damages that clone. It installs the clone globally instead of its dependencies, so the bundler
// is missing. And it leaves a link to the clone in the place of the package, which breaks when npm removes the clone. This script
// repairs both.

import '../../packages/cli/bin/require-node.js'
import { execSync } from 'node:child_process'
import { existsSync, lstatSync, mkdirSync, readFileSync, realpathSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const { npm_config_global: isGlobal, npm_config_prefix: prefix, ...environment } = process.env

/** Never install globally from here: the dependencies belong into this directory. */
function npm(words) {
  // Uses a shell, because npm is a batch file on Windows. Output goes to stderr, because `npm pack` must print only its file
  // name.
  execSync(`npm ${words} --no-global`, { cwd: ROOT, stdio: ['ignore', 2, 2], env: environment })
}

if (!hasLockedPackages()) npm('ci --ignore-scripts --include=dev')
// npm calls `prepare` twice in a clone: after the installation of the dependencies, and before it packs.
const { buildIfStale } = await import('./current.ts')
buildIfStale()
if (isGlobal === 'true' && prefix !== undefined) makePlace()

/** False in a new clone, and after a pull that has changed the lock file. */
function hasLockedPackages() {
  return Object.entries(readJson('package-lock.json').packages).every(([folder, { version, optional, link }]) => {
    if (optional === true) return true
    const manifest = join(folder, 'package.json')
    return existsSync(join(ROOT, manifest)) && (link === true || readJson(manifest).version === version)
  })
}

function readJson(path) {
  return JSON.parse(readFileSync(join(ROOT, path), 'utf8'))
}

function makePlace() {
  const { name } = readJson('package.json')
  const place = join(prefix, ...(process.platform === 'win32' ? [] : ['lib']), 'node_modules', name)
  const isLink = lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink() ?? false
  // A link that a user has made with `npm link` stays, because it does not lead to npm's clone.
  if (!isLink || !/git-clone\w+$/.test(ROOT.replace(/[\\/]$/, '')) || realpathSync(place) !== realpathSync(ROOT)) return
  unlinkSync(place)
  mkdirSync(place)
}
