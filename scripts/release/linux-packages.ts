// Builds the Debian and RPM packages from the archive in the directory `release`:
//
//   npm run release:linux
//
// Needs the program nfpm: see docs/internals/checks.md.

import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readCommandLine } from '@tskeeper/harness/command-line'
import { SERVER_VERSION } from '@tskeeper/server/internal/tools'

readCommandLine('usage: release:linux\n\nBuilds the Debian and RPM packages in release/. Needs nfpm.', {}, () => undefined)

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
// Only the release workflow sets the field: see address.ts.
const { homepage = '' } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { readonly homepage?: string }

const folder = mkdtempSync(join(tmpdir(), 'tskeeper-packages-'))
const program = join(folder, 'program')
const samples = join(folder, 'samples')
try {
  const archive = join(ROOT, 'release', `tskeeper-${SERVER_VERSION}.tar.gz`)
  mkdirSync(program)
  execFileSync('tar', ['-xzf', archive, '-C', program, '--strip-components=1', '--no-same-owner'])
  execFileSync(process.execPath, ['scripts/release/add-kerberos.ts', program], { cwd: ROOT, stdio: 'inherit' })
  // The configuration is in /etc.
  renameSync(join(program, 'conf'), samples)
  // The manual's links follow the samples, from /opt/tskeeper/docs/PART to /usr/share/tskeeper.
  for (const name of readdirSync(join(program, 'docs'), { recursive: true, encoding: 'utf8' })) {
    const page = join(program, 'docs', name)
    if (!name.endsWith('.md')) continue
    writeFileSync(page, readFileSync(page, 'utf8').replaceAll('](../../conf/', '](../../../../usr/share/tskeeper/'))
  }
  const env = { ...process.env, VERSION: SERVER_VERSION, HOMEPAGE: homepage, PROGRAM: program, SAMPLES: samples }
  for (const packager of ['deb', 'rpm']) {
    const words = ['package', '--config', 'scripts/release/linux/nfpm.yaml', '--packager', packager, '--target', 'release/']
    execFileSync('nfpm', words, { cwd: ROOT, env, stdio: 'inherit' })
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}
