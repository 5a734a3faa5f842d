// Makes one part of a virtual ensemble slow, and checks that the traces blame that part.

import { type Runtime, silentLogger, type Trace } from '@tskeeper/server'
import '@tskeeper/server/internals'
import { expect, test } from 'vitest'
import type { ServerNode } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, exists, RawClient, type Request, sync } from '../raw-client.ts'
import { createVirtualServers, type VirtualServers } from '../virtual-servers.ts'

const SLOW_MS = 300

class Scene {
  readonly world = new World(1)
  readonly placed: VirtualServers
  readonly traces: Trace[] = []
  readonly warnings: string[] = []
  exporter: 'answers' | 'hangs' | 'crashes' = 'answers'
  runningThreadCount = 0

  constructor(count: number) {
    const properties = {
      tickTime: '2000',
      ioThreads: '0',
      'tracing.endpoint': 'http://collector:4318',
      'tracing.maxPerSecond': '5',
    }
    const loggerOf = () => ({ ...silentLogger, warn: (message: string) => void this.warnings.push(message) })
    this.placed = createVirtualServers(this.world, count, { properties, loggerOf, observerCount: count > 3 ? 1 : 0 })
    // The raw client takes only whole frames.
    this.placed.network.weather.splitRate = 0
  }

  async begin(): Promise<this> {
    const { nodes } = this.placed
    for (const node of nodes) {
      node.runtimeExtras = { findPackage: (name) => name, threads: this.threadsOf(node) }
      node.isAlone = nodes.length === 1
      this.world.after(0, () => node.start())
    }
    await this.world.runUntil(20_000, () => nodes.every(({ server }) => (server?.mode ?? null) !== null))
    return this
  }

  private threadsOf({ machine }: ServerNode): NonNullable<Runtime['threads']> {
    const later = (act: () => void): void => void this.world.after(1, () => machine.deliver(machine.incarnation, act))
    return {
      start: (_module, _command, _data, on) => {
        this.runningThreadCount++
        later(() => on.message({ problem: null }))
        return {
          post: (traces) => {
            this.traces.push(...(traces as Trace[]))
            if (this.exporter === 'answers') later(() => on.message({ problem: null }))
            if (this.exporter === 'crashes') later(() => on.end(new Error('out of memory')))
          },
          stop: () => void this.runningThreadCount--,
        }
      },
    }
  }

  nodes(role: string): ServerNode[] {
    return this.placed.nodes.filter(({ server }) => server?.mode === role)
  }

  slowDisks(...roles: string[]): void {
    for (const { disk } of roles.flatMap((role) => this.nodes(role)))
      Object.assign(disk.pace, { syncMinMs: SLOW_MS, syncMaxMs: SLOW_MS })
  }

  async ask(role: string, ...requests: Request[]): Promise<void> {
    const { network, clientMachine } = this.placed
    const client = new RawClient(network, clientMachine, this.nodes(role)[0]?.id ?? 0, 0n, [])
    await this.world.runUntil(this.world.nowMs + 2000)
    client.send(...requests)
    await this.world.runUntil(this.world.nowMs + 3000)
    expect(client.replies).toHaveLength(requests.length)
  }

  trace(role: string, name: string): Trace | undefined {
    return this.traces.find(({ operation, attributes }) => operation === name && attributes['tskeeper.role'] === role)
  }

  /** The stages of a request, with slow ones in capitals. */
  stages(role: string, operation: string): string {
    const { stages = [] } = this.trace(role, operation) ?? {}
    return stages.map(({ name, durationMs }) => (durationMs > SLOW_MS * 0.9 ? name.toUpperCase() : name)).join(', ')
  }
}

test('a standalone server traces only slow requests, and blames its disk', async () => {
  const scene = await new Scene(1).begin()
  await scene.ask('standalone', create(1, '/a'), exists(2, '/a'))
  expect(scene.traces).toEqual([])
  scene.slowDisks('standalone')
  await scene.ask('standalone', create(1, '/a'), exists(2, '/a/b'))
  expect(scene.stages('standalone', 'create')).toBe('queue, LOG, apply')
  expect(scene.trace('standalone', 'create')?.attributes['tskeeper.error']).toBe('NODE_EXISTS')
  expect(scene.stages('standalone', 'exists')).toBe('EARLIER WRITES, read')
  expect(scene.trace('standalone', 'exists')?.attributes['tskeeper.path']).toBe('/a')
})

test("slow disks of followers show as the quorum's time, under the same zxid on both servers", async () => {
  const scene = await new Scene(3).begin()
  scene.slowDisks('follower')
  await scene.ask('follower', create(1, '/a'))
  expect(scene.stages('leader', 'create')).toBe('queue, log, QUORUM, apply')
  expect(scene.stages('follower', 'create')).toBe('queue, leader, QUORUM, apply')
  for (const role of ['leader', 'follower'])
    expect(scene.trace(role, 'create')?.attributes).toMatchObject({ 'tskeeper.zxid': '0x100000002', 'tskeeper.path': '/a' })
})

test("a trace blames the leader's disk if the quorum needs that disk, and an observer's trace blames the leader", async () => {
  const scene = await new Scene(4).begin()
  scene.nodes('follower')[0]?.killProcess()
  scene.slowDisks('leader')
  await scene.ask('observer', create(1, '/a'), sync(2))
  expect(scene.stages('leader', 'create')).toBe('queue, LOG, quorum, apply')
  expect(scene.stages('observer', 'create')).toBe('queue, LEADER, quorum, apply')
  expect(scene.stages('observer', 'sync')).toBe('queue, LEADER')
})

test.each(['hangs', 'crashes'] as const)(
  'an exporter that %s delays no request, is reported once and is replaced',
  async (fault) => {
    const scene = await new Scene(1).begin()
    scene.slowDisks('standalone')
    scene.exporter = fault
    await scene.ask('standalone', ...Array.from({ length: 100 }, (_, i) => create(i + 1, `/n${i}`)))
    // The exporter has received the trace of the new session, and then at most one full batch.
    expect(scene.traces).toHaveLength(fault === 'hangs' ? 1 : 6)
    scene.exporter = 'answers'
    await scene.world.runUntil(scene.world.nowMs + 65_000)
    await scene.ask('standalone', create(1, '/after'))
    expect(scene.traces.map(({ attributes }) => attributes['tskeeper.path'])).toContain('/after')
    expect(scene.warnings.filter((line) => line.includes('takes no traces'))).toHaveLength(1)
    expect(scene.runningThreadCount).toBe(1)
    scene.nodes('standalone')[0]?.stop()
    await scene.world.runUntil(scene.world.nowMs + 5000)
    expect(scene.runningThreadCount).toBe(0)
  },
)
