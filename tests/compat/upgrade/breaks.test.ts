import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { BREAKS } from './breaks.ts'
import { PREVIOUS, REPOSITORY } from './previous-release.ts'

const [, newest = '', previous = ''] = readFileSync(join(REPOSITORY, 'CHANGELOG.md'), 'utf8').split(/^## /m)

test("the previous release is the changelog's second", () => {
  expect(previous.split('\n')[0]).toBe(PREVIOUS.version)
})

test('each listed break has a finding, and its line in the newest section of the changelog', () => {
  const isAnnounced = (start: string): boolean => start !== '' && newest.includes(`\n- ${start}`)
  expect(BREAKS.filter(({ changelog, findings }) => !isAnnounced(changelog) || findings.length === 0)).toEqual([])
})
