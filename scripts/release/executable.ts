// Builds the whole program as one executable for this system, which needs no Node:
//
//   npm run release:pack && npm run release:executable
//
// The running Node becomes a part of it. Its name is, for example, `release/tskeeper-0.12.0-linux-x64`.

import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readCommandLine } from '@tskeeper/harness/command-line'
import { SERVER_VERSION } from '@tskeeper/server/internal/tools'

readCommandLine(
  'usage: release:executable\n\nBuilds one executable for this system from the files of release:pack.',
  {},
  () => undefined,
)

const RELEASE = fileURLToPath(new URL('../../release', import.meta.url))

const name = `tskeeper-${SERVER_VERSION}`
const output = join(RELEASE, `${name}-${process.platform}-${process.arch}${process.platform === 'win32' ? '.exe' : ''}`)
const directory = mkdtempSync(join(tmpdir(), 'tskeeper-executable-'))
try {
  const settings = {
    main: join(RELEASE, `${name}.mjs`),
    mainFormat: 'module',
    output,
    disableExperimentalSEAWarning: true,
    // Node's own options come after `--node-options=`; see program-paths.ts of the command.
    execArgvExtension: 'cli',
  }
  writeFileSync(join(directory, 'settings.json'), JSON.stringify(settings))
  execFileSync(process.execPath, ['--build-sea', join(directory, 'settings.json')], { stdio: ['ignore', 'ignore', 'inherit'] })
  console.log(output)
} finally {
  rmSync(directory, { recursive: true, force: true })
}
