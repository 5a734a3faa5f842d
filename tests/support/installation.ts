import { cpSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const BUNDLE = join(ROOT, 'dist/bundle')

/** The program as users get it. Vitest's global setup keeps it current. */
export const PROGRAM = join(BUNDLE, 'main.js')

/** Copies the launchers and the program to a new directory, in which a test may change files. */
export function makeInstallation(bundleFolder = 'bundle'): string {
  const installation = mkdtempSync(join(tmpdir(), 'tskeeper-installation-'))
  for (const name of ['bin', 'conf']) cpSync(join(ROOT, name), join(installation, name), { recursive: true })
  writeFileSync(join(installation, 'package.json'), '{ "type": "module" }')
  cpSync(BUNDLE, join(installation, bundleFolder), { recursive: true })
  return installation
}
