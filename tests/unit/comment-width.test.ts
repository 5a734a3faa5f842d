// The formatter wraps code, but not comments.

import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

test('no line of a comment is wider than 140 columns', () => {
  const files = globSync('{packages/*/{src,test},scripts,tests}/**/*.{ts,tsx}', { cwd: ROOT, exclude: ['**/node_modules'] })
  const tooWide = files.flatMap((file) =>
    readFileSync(join(ROOT, file), 'utf8')
      .split('\n')
      .flatMap((line, index) => (line.length > 140 && /^\s*(\/\/|\/\*|\* )/.test(line) ? `${file}:${index + 1}` : [])),
  )
  expect(files.length).toBeGreaterThan(1000)
  expect(tooWide).toEqual([])
})
