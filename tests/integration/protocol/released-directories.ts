// The data of released versions. There is one directory for each release, written by
// its server (`format-1` is from between the first two): `alone` by a standalone server, `member-1` to `member-3` by an ensemble that
// changed its leader once, and `init` by the command of that name. `scripts/generate-data-fixtures.ts` describes the others.

import { cpSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Runtime } from '@tskeeper/server'
import { expect } from 'vitest'
import type { RawClient } from '../../support/raw-client.ts'
import { ServerFixture } from '../server-fixture.ts'

export const GOLDEN = fileURLToPath(new URL('../../../packages/storage/test/golden', import.meta.url))
/** These add a timed pause, and job ids that tell when the job was first due. */
export const WITH_TIMED_IDS: string[] = ['0.11.0']
/** These add a queue's limits, postponed jobs, the counts of waiting workers, the client's pins, and the folder `records`. */
export const WITH_LIMITS: string[] = ['0.10.0', ...WITH_TIMED_IDS]
/** These add a queue's pause, and the worker's name in a claim. */
export const WITH_PAUSE: string[] = ['0.9.0', ...WITH_LIMITS]
/** These add delayed jobs, an ensemble that awaits its restore, and the folders `saved` and `swapped`. */
export const WITH_DELAYS: string[] = ['0.7.0', '0.8.0', ...WITH_PAUSE]
/** These add `diskRecord`, the marks of a restore and of a replacement, an archive, a `damaged` folder and more nodes of recipes. */
export const WITH_RECORD: string[] = ['0.6.0', ...WITH_DELAYS]
/** These add what failures leave behind, and the records of `lock --once-per`. */
export const WITH_MISHAPS: string[] = ['0.5.0', ...WITH_RECORD]
/** These add schedules, deduplication keys, resumptions, Keeper's writes and `init`. */
export const WITH_SCHEDULES: string[] = ['0.4.0', ...WITH_MISHAPS]
/** These add the heartbeat, the nodes of recipes and an export. */
export const WITH_RECIPES: string[] = ['0.3.0', ...WITH_SCHEDULES]
/** These add the journal, `memberId` and `set-aside`. */
export const WITH_JOURNAL: string[] = ['0.2.0', ...WITH_RECIPES]
export const FORMATS: string[] = ['0.1.0', 'format-1', ...WITH_JOURNAL]
export const PROPERTIES = { extendedTypesEnabled: true }

export async function expectWhole(client: RawClient): Promise<void> {
  const text = async (path: string): Promise<string> => Buffer.from((await client.getData(path)).data ?? []).toString()
  expect((await client.getChildren('/')).sort()).toEqual(
    expect.arrayContaining(['closed', 'lasting', 'more', 'plain', 'zookeeper']),
  )
  expect(await text('/plain')).toBe('four')
  expect((await client.exists('/plain'))?.version).toBe(2)
  expect((await client.getChildren('/plain')).sort()).toEqual(['child', 'queue-0000000001', 'queue-0000000002'])
  expect(await text('/lasting')).toBe('ttl')
  expect(await text('/more')).toBe('3')
  expect(await text('/zookeeper/quota/plain/zookeeper_limits')).toContain('count=100')
  expect(await client.exists('/gone')).toBeNull()
  await expect(client.getData('/closed')).rejects.toThrow()
  await client.auth('digest', 'user:secret')
  expect(await text('/closed')).toBe('private')
}

export async function startOn(
  format: string,
  more: Readonly<Record<string, string>> = {},
  name = 'alone',
  runtime: Partial<Runtime> = {},
): Promise<ServerFixture> {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-integration-'))
  cpSync(join(GOLDEN, format, name), join(directory, 'data'), { recursive: true })
  return await ServerFixture.start({ ...PROPERTIES, ...more }, { directory, runtime })
}
