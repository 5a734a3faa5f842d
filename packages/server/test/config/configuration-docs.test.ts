import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { renderConfigurationPage } from '../../../../scripts/generate-configuration-docs.ts'

test('the page docs/operating/configuration.md is what the table of settings generates', () => {
  const page = readFileSync(new URL('../../../../docs/operating/configuration.md', import.meta.url), 'utf8')
  expect(page, 'npm run generate').toBe(renderConfigurationPage())
})
