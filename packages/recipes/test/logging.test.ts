import { readdirSync, readFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { Configuration, FifoQueue, integerCodec, type JobHandler } from '../src/index.ts'
import { until, World } from './support/test-world.ts'

test("recipes log through loggerOf, because the program's logger may throw", () => {
  const source = new URL('../src/', import.meta.url)
  const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'))
  expect(files).toContain('index.ts')
  expect(files.filter((file) => /\.logger\b|\blogger\b.*\} =/.test(readFileSync(new URL(file, source), 'utf8')))).toEqual([])
})

test('without a logger, an invalid or deleted configuration and a lost claim become process warnings', async () => {
  await using world = await World.start()
  using emit = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  const untilWarned = (part: string) => until(() => emit.mock.calls.some(([warning]) => String(warning).includes(part)))
  const zk = await world.client()
  const configuration = new Configuration(zk, '/workers', integerCodec)
  await configuration.publish(4n)
  await using subscription = configuration.subscribe()
  await subscription.ready()
  await zk.set('/workers', 'four')
  await untilWarned('/workers has an invalid value')
  await zk.delete('/workers')
  await untilWarned('/workers was deleted')
  const queue = new FifoQueue(zk, '/jobs')
  const stop = new AbortController()
  await queue.put('job')
  // The delete precedes the acknowledgement, but the consumer cannot have seen its event yet.
  const loseClaim: JobHandler<unknown> = (_, { path }) => {
    void zk.delete(path.replace('/entries/', '/taken/'))
    stop.abort()
  }
  await queue.process(loseClaim, { signal: stop.signal })
  await untilWarned('its claim was lost')
  expect([subscription.value, await queue.size()]).toEqual([4n, 1])
})
