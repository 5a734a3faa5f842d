// Builds all files of a release in the directory `release`:
//
//   npm run release:pack
//
//   tskeeper-0.12.0.tgz                  the command and all libraries, as one package for npm
//   tskeeper-kerberos-0.12.0.tgz         the optional packages
//   tskeeper-opentelemetry-0.12.0.tgz
//   tskeeper-0.12.0.tar.gz               server and shell with their launchers
//   tskeeper-0.12.0.mjs                  the same program as one file, without the launchers
//
// The last two need only Node.

import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readCommandLine } from '@tskeeper/harness/command-line'
import { BUILT_ON, SERVER_VERSION } from '@tskeeper/server/internal/tools'
import { buildIfStale } from '../build/current.ts'
import { buildSingleFile } from '../build/program.ts'
import { reachableFrom } from '../manual.ts'
import { copyPublished } from './copy-published.ts'
import { packDirectory } from './tar-archive.ts'
import { packTarballs } from './tarball.ts'

readCommandLine('usage: release:pack\n\nBuilds the packages, the archive and the single file in release/.', {}, () => undefined)

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const RELEASE = join(ROOT, 'release')

buildIfStale()
rmSync(RELEASE, { recursive: true, force: true })
packTarballs()
packStandAlone()
await buildSingleFile(join(RELEASE, `tskeeper-${SERVER_VERSION}.mjs`))
for (const name of readdirSync(RELEASE).sort()) console.log(`release/${name}`)

function packStandAlone(): void {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-release-'))
  try {
    copyPublished(ROOT, ['bin', 'conf', 'docs', 'LICENSE', ...reachableFrom(ROOT, 'docs/README.md')], directory)
    cpSync(join(ROOT, 'dist', 'bundle'), join(directory, 'bundle'), { recursive: true })
    writeFileSync(join(directory, 'bundle', 'package.json'), '{ "type": "module" }\n')
    cpSync(join(ROOT, 'THIRD-PARTY-LICENSES.md'), join(directory, 'THIRD-PARTY-LICENSES.md'))
    cpSync(join(ROOT, 'scripts', 'release', 'README.md'), join(directory, 'README.md'))
    const name = `tskeeper-${SERVER_VERSION}`
    writeFileSync(join(RELEASE, `${name}.tar.gz`), packDirectory(directory, name, Date.parse(`${BUILT_ON} UTC`) / 1000))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}
