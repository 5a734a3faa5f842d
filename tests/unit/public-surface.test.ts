// Programs, scripts and configurations of earlier releases rely on the recorded surface. `npm run generate` records additions.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeAll, describe, expect, test } from 'vitest'
import { lostTypes, type TypeSurface } from '../../scripts/surface/shapes.ts'
import { formatRecord, losses, parseRecord, RECORD_PATH, readSurface, type Surface } from '../../scripts/surface/surface.ts'
import { readTypes } from '../../scripts/surface/type-reader.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const record = readFileSync(join(ROOT, RECORD_PATH), 'utf8')

describe("today's surface", () => {
  let today: Surface
  beforeAll(async () => {
    today = await readSurface(ROOT)
  }, 300_000)

  test('no recorded module, type, command, flag, variable, setting, route or metric is gone or narrower', () => {
    expect(losses(parseRecord(record), today)).toEqual([])
  })

  // The counts are not taken from the record, because `npm run generate` accepts additions. A class counts as a value and a type.
  test('the server gains no public subpath, and its subpaths gain no export', () => {
    const counts: Record<string, number> = {}
    for (const key of today.exports.keys()) {
      const subpath = /^@tskeeper\/server\/(\S+)/.exec(key)?.[1]
      if (subpath !== undefined) counts[subpath] = (counts[subpath] ?? 0) + 1
    }
    expect(counts, 'use @tskeeper/server/internal/* instead').toEqual({
      backup: 18,
      config: 26,
      'console-api': 81,
      history: 49,
      'history-thread': 6,
      logins: 10,
      main: 3,
      'memory-disk': 2,
      'text-file': 6,
      'time-text': 5,
      tools: 89,
    })
  })
})

test('the record round-trips through its parser', () => {
  expect(formatRecord(parseRecord(record))).toBe(record)
})

test.each([
  ['command doctor --json\n', '', ['gone: command doctor --json']],
  ['route /health/ready\n', '', ['gone: route /health/ready']],
  ['metric znode_count is a gauge', 'metric znode_count is a counter', ['gone: metric znode_count is a gauge']],
  ['range clientPort = [0,', 'range clientPort = [1,', ['setting clientPort took [0,65535], and now takes [1,65535]']],
  ['range clientPort = [0,', 'range clientPort = [-1,', []],
])('if "%s" becomes "%s", the losses are %j', (before, after, lost) => {
  expect(record).toContain(before)
  expect(losses(parseRecord(record), parseRecord(record.replace(before, after)))).toEqual(lost)
})

describe('a change of types', () => {
  const DECLARATIONS = `
    export interface Options { readonly mode?: 'a' | 'b'; readonly onValue?: (value: Value) => void }
    export interface Value { readonly size: number; readonly kind: 'x' | 'y' }
    export declare class Client {
      private hidden
      constructor(name: string)
      set(data: string | Uint8Array, options?: Options): Promise<Value>
    }
    export declare function lock(client: Client): void
    export interface Codec<T> { decode(data: string): T }
    export declare const json: Codec<string>
    export declare function update<T>(codec: Codec<T>, change: () => Promise<T> | T): Promise<T[]>
    declare function start(): void
    export { start }`
  const CHANGES: [before: string, after: string, loss: RegExp | null][] = [
    ['export declare function lock', 'export declare function take', /^export m lock is gone$/],
    ['export interface Value', 'export {}; interface Value', /^export m type Value is gone$/],
    ['set(data', 'put(data', /Client\.set is gone$/],
    ['set(data', 'private set(data', /Client\.set is gone$/],
    ['string | Uint8Array', 'Uint8Array', /^parameter 1 of .*set can no longer be string$/],
    ['options?:', 'options:', /set now needs 2 arguments$/],
    [', options?: Options', '', /^parameter 2 of .*set is gone$/],
    ['name: string', 'name: string, port: number', /new\(\) now needs 2 arguments$/],
    ["readonly mode?: 'a' | 'b';", '', /Options\.mode is gone$/],
    ["'a' | 'b'", "'a'", /Options\.mode can no longer be 'b'$/],
    ['mode?:', 'mode:', /Options\.mode is now required$/],
    ['readonly mode?', 'readonly more: 1; readonly mode?', /Options\.more is new and required$/],
    ['(value: Value)', '(value: Value | null)', /^parameter 1 of .*onValue can now be null$/],
    ['Promise<Value>', 'Promise<Value | null>', /^the result of .*set can now be null$/],
    ['size: number', 'size: bigint', /Value\.size can no longer be number$/],
    ['size: number', 'size?: number', /Value\.size is now optional$/],
    ['export { start }', 'export type { start }', /^export m start is gone$/],
    ['Promise<T> | T', 'Promise<T>', /update can no longer be \(type parameter\)$/],
    ['update<T>', 'update<T extends string>', /update can no longer be unknown$/],
    ['Promise<T[]>', 'Promise<T>', /^the result of .*update can no longer be Array$/],
    ['Promise<T[]>', 'Promise<unknown[]>', /^the result of .*update can no longer be \(type parameter\)$/],
    ['decode(', 'name: string; decode(', /Codec~*\.name is new and required$/],
    ['decode(', 'name?: string; decode(', null],
    ['Value { readonly size: number', 'Value<N = number> { readonly size: N', null],
    ['set(data: string | Uint8Array', 'set<D extends string | Uint8Array>(data: D', null],
    ['private hidden', '', null],
    ['private hidden', 'get(path: string): Value', null],
    ['string | Uint8Array', 'string | Uint8Array | null', null],
    ['options?: Options', 'options?: Options, more?: number', null],
    ["'a' | 'b'", 'string', null],
    ["'x' | 'y'", "'x' | 'y' | 'z'", null],
    ['readonly mode?', 'readonly more?: 1; readonly mode?', null],
    ['readonly size', 'toJSON(): object; readonly size', null],
    ['Promise<Value>', 'Promise<Value & { text(): string }>', null],
  ]
  let all: TypeSurface

  beforeAll(() => {
    const directory = mkdtempSync(join(tmpdir(), 'tskeeper-types-'))
    const folder = join(directory, 'packages/sample/dist')
    mkdirSync(folder, { recursive: true })
    const texts = [DECLARATIONS, ...CHANGES.map(([before, after]) => DECLARATIONS.replace(before, after))]
    const modules = new Map(texts.map((_, i) => [`m${i}`, join(folder, `${i}.d.ts`)]))
    for (const [i, text] of texts.entries()) writeFileSync(join(folder, `${i}.d.ts`), text)
    all = readTypes(ROOT, modules, [...modules.keys()])
    return () => rmSync(directory, { recursive: true })
  }, 120_000)

  function surfaceOf(i: number): TypeSurface {
    const own = [...all.exports].filter(([key]) => key.startsWith(`m${i} `))
    return { definitions: all.definitions, exports: new Map(own.map(([key, shape]) => [key.replace(/\d+/, ''), shape])) }
  }

  test.each(CHANGES.map((change, i) => [...change, i + 1] as const))('from "%s" to "%s" loses %s', (before, _after, loss, i) => {
    expect(DECLARATIONS).toContain(before)
    const lost = lostTypes(surfaceOf(0), surfaceOf(i))
    expect(lost).toEqual(loss === null ? [] : expect.arrayContaining([expect.stringMatching(loss)]))
  })
})
