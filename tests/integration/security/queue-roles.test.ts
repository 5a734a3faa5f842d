// Checks the table of a queue's roles in docs/operating/security.md: each row's permissions suffice, and none of them is spare.

import { readFileSync } from 'node:fs'
import type { ZooKeeper } from '@tskeeper/client'
import { FifoQueue } from '@tskeeper/recipes'
import { startServer } from '@tskeeper/testing'
import { expect, test } from 'vitest'
import { createForRole, entryForRole, logIn } from '../../support/roles.ts'

const PAGE = readFileSync(new URL('../../../docs/operating/security.md', import.meta.url), 'utf8')
const ROWS = [...PAGE.matchAll(/^\| (.+) \| `([cdrw]+)` \|$/gm)].map(([, task = '', letters = '']) => [task, letters] as const)
const KEY = { deduplicationKey: 'order-17' }
const HOUR_MS = 3_600_000

/** `role` and `owner` are one queue, as the role and its administrator see it. `zk` is the role's client. */
type Task = (role: FifoQueue, owner: FifoQueue, zk: ZooKeeper) => Promise<void>

const takeAndFinish: Task = async (role, owner) => {
  for (const options of [{}, { group: 'ann' }]) {
    await owner.put('job', options)
    await (await role.take()).retry({ delayMs: 0, reason: 'no luck' })
    expect(await Array.fromAsync(owner.jobs('waiting'))).toMatchObject([{ lastError: 'no luck' }])
    await (await role.take()).acknowledge()
  }
  expect(await owner.size()).toBe(0)
}

const TASKS: Readonly<Record<string, Task>> = {
  async 'put jobs, also with `attachPut` or a group'(role, owner, zk) {
    await role.put('job', { group: 'ann' })
    const source = new FifoQueue(zk, `${role.path}-source`)
    await source.put('first stage')
    const entry = await source.take()
    entry.attachPut(role, 'second stage', KEY)
    await entry.acknowledge()
    expect(await owner.size()).toBe(2)
  },
  'take and finish jobs': takeAndFinish,
  async 'take jobs under limits'(role, owner, zk) {
    await owner.setLimits({ runningMax: 1, rate: { count: 10, windowMs: HOUR_MS } })
    await takeAndFinish(role, owner, zk)
  },
  async 'pause and resume, also for a duration'(role, owner) {
    await owner.pause({ durationMs: HOUR_MS })
    for (const options of [{ durationMs: 2 * HOUR_MS }, {}]) {
      await role.pause(options)
      expect(await owner.isPaused()).toBe(true)
    }
    await role.resume()
    expect(await owner.isPaused()).toBe(false)
  },
  async 'set, change and remove limits'(role, owner) {
    for (const runningMax of [1, 2, null]) {
      await role.setLimits({ runningMax })
      expect((await owner.limits()).runningMax).toBe(runningMax)
    }
  },
  async 'cancel jobs, also running ones'(role, owner) {
    expect(await role.cancel(await owner.put('waiting'))).toBe(true)
    await owner.put('running', KEY)
    await owner.take()
    expect([await role.cancel(KEY, { running: true }), await owner.size()]).toEqual([true, 0])
  },
  async 'count and find jobs'(role, owner) {
    await owner.put('job', KEY)
    expect([await role.jobCounts(), await role.job(KEY)]).toMatchObject([{ waiting: 1 }, { state: 'waiting' }])
  },
}

test('each row of the table has a task', () => {
  expect(ROWS.map(([task]) => task)).toEqual(Object.keys(TASKS))
})

test.each(ROWS)('to %s, a role needs exactly %s', async (task, letters) => {
  await using server = await startServer({ properties: { 'acl.inherit': '/' } })
  await using owner = await logIn(server, 'owner')
  await using zk = await logIn(server, 'role')
  const runWith = async (granted: string): Promise<void> => {
    const path = `/queue-${granted}`
    await createForRole(owner, path, 'role', granted)
    await TASKS[task]?.(new FifoQueue(zk, path), new FifoQueue(owner, path), zk)
  }
  await runWith(letters)
  for (const letter of letters)
    await expect(runWith(letters.replace(letter, '')), `without ${letter}`).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test("the page's two commands let a producer call and a worker answer, and keep other clients out", async () => {
  await using server = await startServer({ properties: { 'acl.inherit': '/' } })
  await using web = await logIn(server, 'web')
  await using worker = await logIn(server, 'worker')
  await using other = await logIn(server, 'other')
  const createAsOnPage = async (path: string): Promise<void> => {
    const line = PAGE.split('\n').find((each) => each.startsWith(`tskeeper shell create ${path} `)) ?? ''
    const acl = [...line.matchAll(/digest (\w+)\):(\w+)/g)].map(([, user = '', letters = '']) => entryForRole(user, letters))
    await web.create(path, '', { acl })
  }
  await createAsOnPage('/mails')
  await expect(new FifoQueue(web, '/mails').call('job')).rejects.toMatchObject({ code: 'NO_AUTH' })
  await createAsOnPage('/mails/replies')
  const calling = new FifoQueue(web, '/mails').call('job', { group: 'ann' })
  const entry = await new FifoQueue(worker, '/mails').take()
  for (const path of ['/mails/groups', '/mails/groups/group=ann=', `/mails/replies/${entry.id}`])
    await expect(other.get(path)).rejects.toMatchObject({ code: 'NO_AUTH' })
  await entry.acknowledge()
  expect(await calling).toHaveLength(0)
})
