import { silentLogger, ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { AtomicValue, Configuration, FifoQueue, jsonCodec, schemaCodec } from '../../src/index.ts'
import { until, World } from '../support/test-world.ts'

const POOL = z.object({ workers: z.number().min(1) })

test('schemaCodec refuses an invalid value before it is written, and names the field', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const pool = new Configuration(zk, '/pool', schemaCodec(POOL))
  await pool.publish({ workers: 4 })
  const refusal = { code: 'BAD_ARGUMENTS', message: expect.stringContaining('workers: ') }
  await expect(pool.publish({ workers: -1 })).rejects.toMatchObject(refusal)
  const value = new AtomicValue(zk, '/pool', { codec: schemaCodec(POOL), initial: { workers: 1 } })
  await expect(value.update(() => ({ workers: -1 }))).rejects.toMatchObject(refusal)
  expect(await pool.read()).toEqual({ value: { workers: 4 }, version: 0 })
})

test('schemaCodec checks a value as readers will get it', () => {
  const date = new Date(5)
  expect(() => schemaCodec(z.date()).encode(date)).toThrow('does not match its schema')
  const coercing = schemaCodec(z.coerce.date())
  expect(coercing.decode(coercing.encode(date))).toEqual(date)
  const later = { '~standard': { validate: () => Promise.reject(new Error('unseen')) } }
  expect(() => schemaCodec(later).encode(1)).toThrow('asynchronous')
})

test('jsonCodec writes no invalid value, and ready() names that of another program when it gives up', async () => {
  await using world = await World.start()
  const errors: string[] = []
  const zk = await world.client({ logger: { ...silentLogger, error: (message) => errors.push(message) } })
  const codec = jsonCodec((value) => POOL.parse(value))
  const pool = new Configuration(zk, '/pool', codec)
  await pool.publish({ workers: 4 })
  const refusal = { code: 'BAD_ARGUMENTS', mayHaveBeenApplied: false, cause: expect.any(z.ZodError) }
  await expect(pool.publish({ workers: -1 })).rejects.toMatchObject(refusal)
  const value = new AtomicValue(zk, '/pool', { codec, initial: { workers: 1 } })
  await expect(value.update(() => ({ workers: Number.NaN }))).rejects.toMatchObject(refusal)
  expect(await value.get()).toEqual({ value: { workers: 4 }, version: 0 })
  await zk.set('/pool', '{"workers":-1}')
  await using subscription = pool.subscribe()
  await until(() => subscription.state.problem !== null)
  const message = expect.stringMatching(/The value of \/pool is invalid: .*workers/s)
  await expect(subscription.ready({ deadlineMs: 1 })).rejects.toMatchObject({
    code: 'TIMEOUT',
    message,
    cause: subscription.state.problem,
  })
  expect(errors.at(-1)).toContain('ready() waits')
  await expect(subscription.ready({ signal: AbortSignal.abort('stop') })).rejects.toMatchObject({
    code: 'ABORTED',
    message,
    cause: 'stop',
  })
})

test('schemaCodec refuses a schema that would transform a stored value again at each update', () => {
  const scaled = schemaCodec(z.object({ ttl: z.number().transform((seconds) => seconds * 1000) }))
  expect(() => scaled.encode({ ttl: 5 })).toThrow('the schema changes its own output')
  const stable = schemaCodec(z.object({ at: z.coerce.date(), name: z.string().trim() }))
  expect(stable.decode(stable.encode({ at: new Date(7), name: ' a ' }))).toEqual({ at: new Date(7), name: 'a' })
})

test('a queue refuses a bare schema as its codec', () => {
  const codec = z.object({ to: z.string() }) as never
  expect(() => new FifoQueue(new ZooKeeper('127.0.0.1:1'), '/jobs', { codec })).toThrow('schemaCodec(schema)')
})

test.each<[string, z.ZodType, unknown]>([
  ['JSON stores an invalid Date', z.coerce.date(), new Date(Number.NaN)],
  ['at.1: JSON stores an invalid Date', z.object({ at: z.array(z.coerce.date()) }), { at: [new Date(1), new Date('never')] }],
  ['an invalid Date, NaN or Infinity', z.record(z.string().toLowerCase(), z.coerce.date()), { Key: new Date(Number.NaN) }],
  ['n: JSON stores NaN', z.object({ n: z.coerce.number() }), { n: Number.NaN }],
  ['JSON stores -Infinity', z.number().catch(Number.POSITIVE_INFINITY), Number.NEGATIVE_INFINITY],
  ['n: JSON stores Infinity', z.object({ n: z.coerce.number() }), { toJSON: () => ({ n: Number.POSITIVE_INFINITY }) }],
])('schemaCodec refuses a value that would change: %s', (message, schema, value) => {
  expect(() => schemaCodec(schema).encode(value)).toThrow(message)
})

test.each<[string, z.ZodType, unknown, unknown]>([
  ['keeps null', z.coerce.date().nullable(), new Date(Number.NaN), null],
  ['restores the value', z.number().catch(Number.POSITIVE_INFINITY), Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY],
  ['strips the property', z.object({}), { extra: [Number.NaN] }, {}],
  ['renames a null', z.record(z.string().toLowerCase(), z.number().nullable()), { Key: Number.NaN }, { key: null }],
  ['strips one property and adds another', z.object({ n: z.number().default(3) }), { extra: Number.NaN }, { n: 3 }],
  ['converts a real null', z.coerce.number(), null, 0],
  ['parses the JSON form', z.string(), new Date(0), '1970-01-01T00:00:00.000Z'],
])('schemaCodec writes if the schema %s', (_, schema, value, read) => {
  const codec = schemaCodec(schema)
  expect(codec.decode(codec.encode(value))).toEqual(read)
})
