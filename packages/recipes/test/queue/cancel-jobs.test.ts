import { CREATOR_ALL_ACL, Perm } from '@tskeeper/client'
import { expect } from 'vitest'
import { DelayQueue, FifoQueue, jobIdOf, PriorityQueue, textCodec } from '../../src/index.ts'
import { test } from '../support/queue-routes.ts'
import { World } from '../support/test-world.ts'

const PATH = '/app/jobs'
const LATER = { delayMs: 3_600_000 }
const OWNER = { auth: [{ scheme: 'digest', auth: 'app:secret' }] }

test('the id finds a job in each state, and cancels it only while it waits', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client({ name: 'mailer' }), PATH, { codec: textCodec })
  const path = await queue.put('job')
  const id = jobIdOf(path)
  expect(await queue.job(id)).toMatchObject({ id, path, state: 'waiting', attempts: 0 })
  const entry = await queue.take()
  expect([await queue.cancel(id), await queue.runNow(id)]).toEqual([false, false])
  expect(await queue.job(id)).toMatchObject({ state: 'running', worker: { name: 'mailer' } })
  await entry.retry(LATER)
  expect(await queue.job(path)).toMatchObject({ id, state: 'delayed', attempts: 1 })
  await queue.runNow(id)
  await (await queue.take()).fail({ reason: 'gone' })
  const [failed] = await queue.failures()
  expect([failed?.id, await queue.cancel(id)]).toEqual([id, false])
  for (const handle of [id, path, failed?.path ?? ''])
    expect(await queue.job(handle)).toMatchObject({ id, state: 'failed', reason: 'gone' })
  await failed?.requeue()
  expect((await queue.job(failed?.path ?? ''))?.decode()).toBe('job')
  expect([await queue.cancel(id), await queue.cancel(id), await queue.job(id), await queue.job(null)]).toEqual([
    true,
    false,
    null,
    null,
  ])
})

test.each([FifoQueue, PriorityQueue, DelayQueue])(
  'runNow keeps the id, attempts, key, data and ACL of a job: %o',
  async (Queue) => {
    await using world = await World.start()
    const zk = await world.client(OWNER)
    const queue = new Queue(zk, PATH)
    const put = () => queue.put('job', { ...LATER, ...(Queue === PriorityQueue && { priority: 3 }), deduplicationKey: 'key' })
    const path = await put()
    await zk.setAcl(path ?? '', CREATOR_ALL_ACL)
    const { acl } = await zk.getAcl(path ?? '')
    for (const attempt of [1, 2]) {
      expect([await queue.poll(), await queue.runNow(jobIdOf(path)), await queue.runNow(path)]).toEqual([null, true, false])
      const entry = await queue.take()
      expect([entry.attempt, entry.path, (await zk.getAcl(entry.path)).acl]).toEqual([attempt, await put(), acl])
      expect(new TextDecoder().decode(entry.data)).toBe('job')
      await entry.retry(LATER)
    }
    expect([await queue.cancel(path), await queue.size()]).toEqual([true, 0])
  },
)

test('runNow opens no job whose ACL it cannot copy', async () => {
  await using world = await World.start()
  const zk = await world.client(OWNER)
  const acl = [{ perms: Perm.all & ~Perm.admin, scheme: 'auth', id: '' }]
  const path = await new FifoQueue(zk, PATH, { acl }).put('job', LATER)
  await expect(new FifoQueue(zk, PATH).runNow(path)).rejects.toMatchObject({ code: 'NO_AUTH' })
  expect(await new FifoQueue(zk, PATH, { acl }).runNow(path)).toBe(true)
})

test('ids work in a long queue that changes, and an id that copies share cancels none of them', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const paths = await Promise.all(Array.from({ length: 150 }, () => queue.put('job')))
  for (const path of paths.slice(0, 3)) expect(await queue.cancel(jobIdOf(path))).toBe(true)
  const late = (await queue.put('late')) ?? ''
  const copy = await zk.create(late.replace(/\d{10}$/, '0000009999'), 'copy')
  await expect(queue.cancel(jobIdOf(late))).rejects.toThrow(`name one by its path: ${late}, ${copy}`)
  expect([await queue.cancel(late), await queue.cancel(late), await queue.cancel(jobIdOf(late))]).toEqual([true, false, true])
  await expect(queue.runNow('order-17')).rejects.toThrow("runNow needs a job's id")
  expect(await queue.size()).toBe(147)
})
