import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

test("recipes log through loggerOf, because the program's logger may throw", () => {
  const source = new URL('../src/', import.meta.url)
  const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'))
  expect(files).toContain('index.ts')
  expect(files.filter((file) => /\.logger\b|\blogger\b.*\} =/.test(readFileSync(new URL(file, source), 'utf8')))).toEqual([])
})
