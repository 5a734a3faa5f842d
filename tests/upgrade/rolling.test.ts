// Replaces the members of an ensemble one by one while clients write: from each release to today's, and back.

import { join } from 'node:path'
import { connect } from '@tskeeper/client'
import { SERVER_VERSION } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import { judgeHistory } from '../support/ensemble-history.ts'
import { EnsembleLoad, LOAD_ROOT } from '../support/ensemble-load.ts'
import { ProcessEnsemble } from '../support/process-ensemble.ts'
import { fourLetterWord } from '../support/server-process.ts'
import { seededDraws } from '../support/test-seed.ts'
import { checkoutOf, IS_SHORT, RELEASES, REPOSITORY } from './releases.ts'

const MAX_BUFFER = 4 * 1024 * 1024
/** Larger than the default limit of `jute.maxbuffer`. */
const LARGE = new Uint8Array(3_000_000)
const MEMBERS = [{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }] as const

/** Resolves with the error code, or with `written`. */
async function write(ensemble: ProcessEnsemble, id: number, data: Uint8Array): Promise<unknown> {
  await using zk = await connect(`127.0.0.1:${ensemble.portsOf(id).client}`, { maxPacketBytes: MAX_BUFFER })
  return await zk.put('/large', data).then(
    () => 'written',
    (error: { code: unknown }) => error.code,
  )
}

/** A new leader refuses large writes until its old followers have answered its probe. */
const patiently = { timeout: 30_000, interval: 200 }

/** With the leader last, each release leads followers of the other one. */
const ORDERS = IS_SHORT ? ['last'] : ['last', 'first']
const WAYS = RELEASES.flatMap((release) => ORDERS.map((leader) => ({ ...release, leader })))

test.each(WAYS)(
  'from $version and back, the leader $leader: no write is lost, and large writes keep working',
  async ({ version, reports, leader }) => {
    const checkouts = new Map([1, 2, 3].map((id) => [id, checkoutOf(version)]))
    const options = { config: { 'jute.maxbuffer': MAX_BUFFER }, checkout: (id: number) => checkouts.get(id) }
    await using ensemble = await ProcessEnsemble.start(MEMBERS, options)
    const load = await EnsembleLoad.start({
      ports: ensemble.clientPorts,
      writers: 4,
      sessionTimeoutMs: 10_000,
      pauseMs: 20,
      random: seededDraws(),
    })
    try {
      for (const checkout of [REPOSITORY, checkoutOf(version)]) {
        const leaderId = await ensemble.whenServing()
        const followers = ensemble.ids.filter((id) => id !== leaderId)
        for (const id of leader === 'last' ? [...followers, leaderId] : [leaderId, ...followers]) {
          await ensemble.stop(id)
          await ensemble.whenServing()
          await load.untilMore(20)
          checkouts.set(id, checkout)
          await ensemble.launch(id)
          await ensemble.whenServing()
          const status = await fourLetterWord(ensemble.portsOf(id).client, 'srvr')
          expect(status).toContain(`tskeeper.${checkout === REPOSITORY ? SERVER_VERSION : reports},`)
          await load.untilMore(20)
          for (const each of ensemble.ids) await expect.poll(() => write(ensemble, each, LARGE), patiently).toBe('written')
        }
      }
    } finally {
      await load.stop()
    }
    // Shrink the node, because the client that compares the trees cannot read large data.
    expect(await write(ensemble, 1, new Uint8Array(1))).toBe('written')
    // On an overloaded machine, an election can close the connections that read the trees.
    const tree = await ensemble.readWhenServing('the trees are read', () => ensemble.checkTrees().then(() => ensemble.tree(1)))
    const { violations, lost, acknowledged } = judgeHistory(load.history, LOAD_ROOT, tree)
    console.log(`${version}, the leader ${leader}: ${acknowledged} writes acknowledged, ${lost} lost`)
    expect({ violations, lost }).toEqual({ violations: [], lost: 0 })
  },
)

test.each(RELEASES)('a follower of $version joins a winner whose disk is slow at its first attempt', async ({ version }) => {
  const preload = `--require ${JSON.stringify(join(import.meta.dirname, 'slow-syncs.cjs'))}`
  const checkout = checkoutOf(version)
  await using ensemble = await ProcessEnsemble.plan(MEMBERS, {
    config: { tickTime: 2000 },
    environment: (id) => (id === 3 ? { NODE_OPTIONS: preload } : {}),
    checkout: (id) => (id === 3 ? REPOSITORY : checkout),
  })
  await Promise.all([ensemble.launch(3), ensemble.launch(2)])

  expect(await ensemble.whenServing()).toBe(3)
  expect(ensemble.process(2).log().split('FOLLOWING in epoch 1,')[0]).not.toMatch(/FOLLOWING is over/)
  await expect.poll(() => write(ensemble, 2, new Uint8Array(1)), patiently).toBe('written')
})

test.each([
  ['follower', 1],
  ['leader', 3],
])('a new %s refuses writes that are too long for members of 0.1.0 with a lower limit', async (role, newId) => {
  await using ensemble = await ProcessEnsemble.plan(MEMBERS, {
    memberConfig: (id) => (id === newId ? { 'jute.maxbuffer': MAX_BUFFER } : {}),
    checkout: (id) => (id === newId ? REPOSITORY : checkoutOf('0.1.0')),
  })
  // Between two empty members, the one with the higher id becomes the leader.
  await Promise.all([ensemble.launch(newId), ensemble.launch(2)])
  await expect.poll(() => ensemble.process(newId).log(), patiently).toMatch(/The link to .* is gone/)
  await ensemble.whenServing()
  expect(await ensemble.mode(newId)).toBe(role)
  expect(await write(ensemble, newId, LARGE)).toBe('MARSHALLING_ERROR')
  expect(await write(ensemble, newId, new Uint8Array(500_000))).toBe('written')
})
