// Adds the package for Kerberos to an unpacked archive, for the image and the Linux packages:
//
//   npm run release:pack && node scripts/release/add-kerberos.ts DIRECTORY
//
// It downloads the versions of koffi that package-lock.json names, and runs no install script.

import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { SERVER_VERSION } from '@tskeeper/server/internal/tools'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** One image build and one Linux package serve both processor types. Each binary package supports glibc and musl. */
const DEPENDENCIES = ['koffi', '@koromix/koffi-linux-x64', '@koromix/koffi-linux-arm64']

interface Locked {
  readonly version: string
  readonly integrity: string
}

const [installation = ''] = process.argv.slice(2)
if (installation === '' || !existsSync(join(installation, 'bundle', 'main.js'))) {
  console.error(`usage: add-kerberos.ts DIRECTORY, where DIRECTORY has the files of tskeeper-${SERVER_VERSION}.tar.gz`)
  process.exit(2)
}
const { packages } = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')) as { packages: Record<string, Locked> }
const downloads = mkdtempSync(join(tmpdir(), 'tskeeper-downloads-'))
try {
  unpack(join(ROOT, 'release', `tskeeper-kerberos-${SERVER_VERSION}.tgz`), '@tskeeper/kerberos')
  for (const name of DEPENDENCIES) unpack(download(name), name)
} finally {
  rmSync(downloads, { recursive: true, force: true })
}

function download(name: string): string {
  const locked = packages[`node_modules/${name}`]
  if (locked === undefined) throw new Error(`package-lock.json has no ${name}`)
  const words = ['pack', '--json', '--prefer-offline', '--ignore-scripts', `${name}@${locked.version}`]
  const report = execFileSync('npm', words, { cwd: downloads, encoding: 'utf8' })
  // npm 11 prints an array, and npm 12 an object with the package's name as its key.
  const [packed] = Object.values<Locked & { readonly filename: string }>(JSON.parse(report))
  if (packed?.integrity !== locked.integrity) throw new Error(`${name} differs from its checksum in package-lock.json`)
  return join(downloads, packed.filename)
}

function unpack(archive: string, name: string): void {
  // Not the installation's own node_modules, from which `npm install --prefix` would remove these packages.
  const target = join(installation, 'bundle', 'node_modules', name)
  mkdirSync(target, { recursive: true })
  execFileSync('tar', ['-xzf', archive, '-C', target, '--strip-components=1', '--no-same-owner', '--no-same-permissions'])
}
