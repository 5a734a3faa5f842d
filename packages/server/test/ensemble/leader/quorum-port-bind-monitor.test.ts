import { makeQuorumVerifier, parseMembershipText } from '@tskeeper/core'
import { expect, test } from 'vitest'
import { QuorumPortBindMonitor } from '../../../src/ensemble/leader/quorum-port-bind-monitor.ts'
import type { ListenOptions, Network } from '../../../src/runtime/network.ts'
import type { Timers } from '../../../src/runtime/runtime.ts'

test('a port that cannot be bound is tried every second, and the server stands for election when it is free', async () => {
  const pauses: number[] = []
  let due: (() => void) | null = null
  let isTaken = true
  const timers = {
    after(delayMs: number, action: () => void) {
      pauses.push(delayMs)
      due = action
      return { cancel(): void {} }
    },
  } as Timers
  const network = {
    listen(_options: ListenOptions, _accept: unknown, done: (error: Error | null) => void) {
      queueMicrotask(() => done(isTaken ? new Error('EADDRINUSE') : null))
      return { port: 0, close: (closed: () => void) => closed() }
    },
  } as unknown as Network
  const warnings: string[] = []
  let freeCount = 0
  const logger = { debug() {}, info() {}, error() {}, warn: (text: string) => void warnings.push(text), isDebugEnabled: false }
  const port = new QuorumPortBindMonitor({
    runtime: { network, timers },
    logger: logger as never,
    serverId: 1,
    listensOnAllAddresses: false,
    configuration: () => makeQuorumVerifier(parseMembershipText('server.1=a:1:2:participant', false)),
    onFree: () => {
      freeCount++
    },
  })

  port.failed('Cannot listen for learners on a:1')
  const tick = async (): Promise<void> => {
    due?.()
    await Promise.resolve()
    await Promise.resolve()
  }
  for (let round = 0; round < 7; round++) await tick()
  expect(pauses).toEqual(Array(8).fill(1000))
  expect(warnings).toHaveLength(2)
  expect(port.problem).toContain('Cannot listen for learners on a:1')
  expect(warnings[0]).toContain('lets others lead')
  isTaken = false
  await tick()
  expect(port.problem).toBeNull()
  expect(freeCount).toBe(1)
})
