// Restores on slow disks and with a paused leader, in virtual time. Elsewhere in the simulator a blocking sync takes no time.

import { FastHeartbeats } from '@tskeeper/core'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { backupCommandsOf } from '../../../packages/simulator/src/run/backup-operator.ts'
import type { ServerNode } from '../../../packages/simulator/src/world/server-node.ts'
import { create } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const DEFAULTS = { tickTime: '2000', initLimit: '10', syncLimit: '5' }
const CHUNK_BYTES = 32

/** Stops the process, while the other machines go on. */
function blockFor(machine: ServerNode['machine'], durationMs: number): void {
  machine.pause()
  machine.world.interrupt(durationMs)
  machine.resume()
}

function blockInSyncs({ machine, disk: { disk } }: ServerNode, syncMs: number): void {
  const block = () => blockFor(machine, syncMs)
  const syncDirectory = disk.syncDirectory.bind(disk)
  const open = disk.open.bind(disk)
  disk.syncDirectory = (path) => {
    block()
    syncDirectory(path)
  }
  disk.open = (...args) => {
    const file = open(...args)
    const datasyncNow = file.datasyncNow.bind(file)
    file.datasyncNow = () => {
      block()
      datasyncNow()
    }
    return file
  }
}

/** The backup lacks the last node. */
async function startSite() {
  const trio = await ThreeVoterEnsemble.start(DEFAULTS)
  const command = <T>({ machine, server }: ServerNode, run: (data: ReturnType<typeof backupCommandsOf>) => Promise<T>) => {
    const call: { outcome?: T | string } = {}
    machine.deliver(machine.incarnation, () => {
      if (server === null) throw new Error('the server is down')
      run(backupCommandsOf(server)).then(
        (outcome) => (call.outcome = outcome),
        (error: Error) => (call.outcome = error.message),
      )
    })
    return call
  }
  const leader = trio.node(trio.leaderId)
  const { old } = await trio.openSession(leader.id, 40_000)
  const chunks: Uint8Array[] = []
  const backup = command(leader, async (data) => {
    for await (const chunk of (await data.takeSnapshot()).read()) chunks.push(chunk.slice())
    return 'saved'
  })
  await trio.until(() => backup.outcome === 'saved')
  const backupCount = leader.view?.readings.znodeCount ?? 0
  old.send(create(1, '/later'))
  await trio.pass(1000)
  return {
    trio,
    leader,
    restore: (through: 'leader' | 'follower', skippedEpochs?: number, end?: Promise<void>, afterChunk = () => {}) => {
      const upload = async function* () {
        const bytes = Buffer.concat(chunks)
        for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
          yield bytes.subarray(at, at + CHUNK_BYTES)
          afterChunk()
        }
        await end
      }
      const options = { isAnew: true, ending: 'changed', skippedEpochs } as const
      const node = through === 'leader' ? leader : trio.node(trio.followerIds[0])
      return command(node, (data) => data.restore(upload(), options).then(() => 'restored'))
    },
    /** Waits until all members serve, and tells which data they have. */
    settle: async (call: { outcome?: string }) => {
      const isSettled = () => call.outcome !== undefined && trio.nodes.every(({ server }) => server?.mode != null)
      expect(await trio.world.runUntil(trio.world.nowMs + 60_000, isSettled)).toBe(true)
      await trio.pass(3000)
      const added = trio.nodes.map(({ view }) => (view?.readings.znodeCount ?? 0) - backupCount)
      return { answer: call.outcome, data: { '0,0,0': 'backup', '1,1,1': 'previous' }[added.join()] }
    },
  }
}

test.each([
  ['leader', 50, undefined],
  ['follower', 50, 1000],
  ['leader', 200, 1000],
  ['follower', 200, undefined],
] as const)('a restore through a %s succeeds if each sync takes %i ms (skipped epochs: %s)', async (through, syncMs, skip) => {
  const { trio, restore, settle } = await startSite()
  trio.slowDown(syncMs)
  for (const node of trio.nodes) blockInSyncs(node, syncMs)
  expect(await settle(restore(through, skip))).toEqual({ answer: 'restored', data: 'backup' })
})

test('a slow leader keeps its followers while it loads pieces that have all arrived', async () => {
  const { leader, restore, settle } = await startSite()
  const call = restore('leader', undefined, undefined, () => blockFor(leader.machine, 150))
  expect(await settle(call)).toEqual({ answer: 'restored', data: 'backup' })
})

test('planted bug: the followers may give up a leader that puts a backup in place', async () => {
  onTestFinished(patchMethod(FastHeartbeats, 'forbidFailover', () => () => {}))
  const { leader, restore, settle } = await startSite()
  blockInSyncs(leader, 50)
  expect(await settle(restore('leader'))).toMatchObject({ data: 'previous' })
})

test('whenever the leader is paused during a restore, all members have the data that the answer names', async () => {
  const outcomes = new Set<string>()
  for (let atMs = 0; atMs < 16; atMs++) {
    const { trio, leader, restore, settle } = await startSite()
    const call = restore('leader')
    await trio.pass(atMs)
    leader.machine.pause()
    await trio.pass(2500)
    leader.machine.resume()
    const { answer = '', data } = await settle(call)
    outcomes.add(`${data}: ${/nothing was changed|kept their previous data/.test(answer) ? 'refused' : answer}`)
  }
  expect([...outcomes]).toEqual(['previous: refused', 'backup: restored'])
})

test('a leader that is replaced while it loads a backup says that nothing was changed', async () => {
  const { trio, leader, restore, settle } = await startSite()
  let endUpload = () => {}
  const call = restore('leader', undefined, new Promise((resolve) => (endUpload = resolve)))
  leader.machine.pause()
  await trio.until(() => trio.leaderId !== leader.id)
  leader.machine.resume()
  await trio.until(() => leader.server?.mode === 'follower')
  leader.machine.deliver(leader.machine.incarnation, endUpload)
  expect(await settle(call)).toEqual({ answer: 'this server is no longer the leader: nothing was changed', data: 'previous' })
})

test('the followers go on with the previous data if the leader hangs while it puts a backup in place', async () => {
  const { trio, leader, restore, settle } = await startSite()
  const call = restore('leader')
  blockInSyncs(leader, 1000)
  await trio.pass(12_000)
  expect(trio.leaderId).not.toBe(leader.id)
  expect(await settle(call)).toMatchObject({ data: 'previous' })
})
