import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { WatchedFiles } from '../../../../../tests/support/watched-files.ts'
import type { NetworkConnection } from '../../../src/runtime/network.ts'
import { NodeFanOutWriter } from '../../../src/runtime/node/node-network.ts'

const directory = mkdtempSync(join(tmpdir(), 'fan-out-'))
const opened: number[] = []
afterAll(() => {
  for (const descriptor of opened) closeSync(descriptor)
  rmSync(directory, { recursive: true })
})

/** Files stand in for sockets, because the fan-out only needs descriptors. */
function openFiles(name: string, count: number): { descriptors: number[]; read: () => string[] } {
  const paths = Array.from({ length: count }, (_, index) => join(directory, `${name}-${index}`))
  const descriptors = paths.map((path) => openSync(path, 'w'))
  opened.push(...descriptors)
  return { descriptors, read: () => paths.map((path) => readFileSync(path, 'utf8')) }
}

/** A fan-out to fake connections that have only a descriptor. */
function fanOutTo(descriptors: readonly number[]): { fanOut: NodeFanOutWriter; connections: NetworkConnection[] } {
  const connections = descriptors.map((descriptor) => ({ descriptor }) as unknown as NetworkConnection)
  return {
    fanOut: new NodeFanOutWriter((connection) => (connection as unknown as { descriptor: number }).descriptor),
    connections,
  }
}

const HELLO = new TextEncoder().encode('hello, all of you')

test('every socket gets the offered bytes once per offer', () => {
  const files = openFiles('every', 20)
  const { fanOut, connections } = fanOutTo(files.descriptors)
  for (let round = 1; round <= 3; round++) expect([...fanOut.offer(connections, HELLO, 5)]).toEqual(Array(20).fill(5))
  expect(files.read()).toEqual(Array(20).fill('hello'.repeat(3)))
})

test('a socket with a missing or invalid descriptor accepts no bytes, and does not affect the others', () => {
  const files = openFiles('broken', 2)
  const [first, second] = files.descriptors as [number, number]
  const { fanOut, connections } = fanOutTo([first, -1, 1_000_000, second])
  expect([...fanOut.offer(connections, HELLO, 5).subarray(0, 4)]).toEqual([5, 0, 0, 5])
  expect(files.read()).toEqual(['hello', 'hello'])
})

test.runIf(process.platform !== 'win32')('a short write is reported with its length, so that the caller sends the rest', () => {
  const { fanOut, connections } = fanOutTo(openFiles('short', 1).descriptors)
  using watched = new WatchedFiles(directory)
  watched.bytesMax = 2
  expect([...fanOut.offer(connections, HELLO, 5)]).toEqual([2])
})
