// Vitest's global setup for the suites that test the files in `release/`.

import { execFileSync } from 'node:child_process'
import type { TestProject } from 'vitest/node'

export default function setup({ name, config }: TestProject): void {
  const scripts = ['scripts/release/pack.ts', ...(name === 'operations' ? ['scripts/release/linux-packages.ts'] : [])]
  for (const script of scripts) execFileSync(process.execPath, [script], { cwd: config.root, stdio: 'inherit' })
}
