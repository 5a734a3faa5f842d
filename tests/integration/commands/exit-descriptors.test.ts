import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

test("a daemon's standard input stays open until it exits, so that no thread gets its descriptor", () => {
  const environment = new URL('../../../packages/cli/src/command/environment.ts', import.meta.url).href
  const program = `
    import { fstatSync } from 'node:fs'
    import { closeLostTerminals } from ${JSON.stringify(environment)}
    closeLostTerminals()
    fstatSync(0)`
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  expect([status, String(stderr)]).toEqual([0, ''])
})
