import { Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { requestPayload } from '../../../../../tests/support/raw-client.ts'
import { writeMulti } from '../../../../../tests/support/raw-records.ts'
import { RequestCursor } from '../../../src/connections/listener/request-cursor.ts'
import { PathSampler } from '../../../src/telemetry/top/path-sampler.ts'

function cursorOf(bytes: Uint8Array, end = bytes.length): RequestCursor {
  const request = new RequestCursor()
  request.moveTo(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0, end)
  request.readHeader()
  return request
}

const read = (path: string): RequestCursor => cursorOf(requestPayload(1, Op.getData, (out) => out.writeString(path)))

function samplesOf(requests: readonly RequestCursor[]): [string, number, number][] {
  const samples: [string, number, number][] = []
  const sampler = new PathSampler((...sample) => samples.push(sample))
  for (const request of requests) sampler.count(request)
  return samples
}

test('a million requests in a cycle give few samples, and a close estimate', () => {
  const rare = read('/rare')
  const usual = read('/usual')
  const samples = samplesOf(Array.from({ length: 1_000_000 }, (_, i) => (i % 4 === 0 ? rare : usual)))
  expect(samples.length).toBeLessThan(3000)
  const estimate = samples.reduce((sum, [path, reads]) => sum + (path === '/rare' ? reads : 0), 0)
  expect(Math.abs(estimate - 250_000)).toBeLessThan(40_000)
})

test('a multi counts for its first change, a long path for an ancestor, and a truncated request breaks nothing', () => {
  const multi = requestPayload(1, Op.multi, (out) =>
    writeMulti(out, [
      { op: 'check', path: '/lock', version: 1 },
      { op: 'delete', path: '/job' },
    ]),
  )
  expect(samplesOf([cursorOf(multi), cursorOf(requestPayload(-2, Op.ping)), read(`/a/${'x'.repeat(5000)}`)])).toEqual([
    ['/job', 0, 1],
    ['/a', 1, 0],
  ])
  const cuts = Array.from({ length: multi.length - 8 }, (_, length) => cursorOf(multi.slice(0, 8 + length)))
  expect(new Set(samplesOf(cuts).map(([path]) => path))).toEqual(new Set(['/lock', '/job']))
})
