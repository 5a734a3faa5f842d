// Builds all files of a release in the directory `release`:
//
//   npm run release:pack
//
//   tskeeper-0.12.0.tgz                  command, client, recipes and testing kit as one package for npm
//   tskeeper-cli-0.12.0.tgz and others   the parts as separate packages
//   tskeeper-0.12.0.tar.gz               server and shell with their launchers
//   tskeeper-0.12.0.mjs                  the same program as one file, without the launchers
//
// The last two need only Node.

import { execSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BUILT_ON, SERVER_VERSION } from '@tskeeper/server/internal/tools'
import { readCommandLine } from '../../packages/bench/src/command-line.ts'
import { bundleSingleFile } from '../bundle.ts'
import { reachableFrom } from '../manual.ts'
import { packDirectory } from './tar-archive.ts'

readCommandLine('usage: release:pack\n\nBuilds the packages, the archive and the single file in release/.', {}, () => undefined)

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const RELEASE = join(ROOT, 'release')

rmSync(RELEASE, { recursive: true, force: true })
mkdirSync(RELEASE)
packPackages()
packStandAlone()
await bundleSingleFile(join(RELEASE, `tskeeper-${SERVER_VERSION}.mjs`))
for (const name of readdirSync(RELEASE).sort()) console.log(`release/${name}`)

function packPackages(): void {
  const published = readdirSync(join(ROOT, 'packages')).filter((name) => {
    if (name.startsWith('.')) return false
    const manifest = JSON.parse(readFileSync(join(ROOT, 'packages', name, 'package.json'), 'utf8')) as { private?: boolean }
    return manifest.private !== true
  })
  const workspaces = published.map((name) => `--workspace=packages/${name}`)
  // Through a shell, because npm is a batch file on Windows. Without scripts, because everything is built.
  const command = `npm pack --silent --ignore-scripts --pack-destination=release --include-workspace-root ${workspaces.join(' ')}`
  execSync(command, { cwd: ROOT, stdio: ['ignore', 'ignore', 'inherit'] })
}

function packStandAlone(): void {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-release-'))
  try {
    for (const path of ['bin', 'conf', 'docs', 'LICENSE', ...reachableFrom(ROOT, 'docs/README.md')]) {
      cpSync(join(ROOT, path), join(directory, path), { recursive: true })
    }
    // A checkout may have its own configuration.
    rmSync(join(directory, 'conf', 'zoo.cfg'), { force: true })
    cpSync(join(ROOT, 'packages', 'cli', 'dist', 'bundle'), join(directory, 'bundle'), { recursive: true })
    writeFileSync(join(directory, 'bundle', 'package.json'), '{ "type": "module" }\n')
    cpSync(join(ROOT, 'packages', 'cli', 'THIRD-PARTY-LICENSES.md'), join(directory, 'THIRD-PARTY-LICENSES.md'))
    cpSync(join(ROOT, 'scripts', 'release', 'README.md'), join(directory, 'README.md'))
    const name = `tskeeper-${SERVER_VERSION}`
    writeFileSync(join(RELEASE, `${name}.tar.gz`), packDirectory(directory, name, Date.parse(`${BUILT_ON} UTC`) / 1000))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}
