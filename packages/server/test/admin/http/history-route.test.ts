import { expect, test } from 'vitest'
import type { Thread, ThreadHandlers, Threads } from '../../../src/runtime/threads.ts'
import { FakeAdmin, type FakeAdminResponse } from './fake-admin.ts'

/** Fake threads that the test controls. */
class FakeThreads implements Threads {
  readonly started: { readonly data: unknown; readonly on: ThreadHandlers }[] = []

  start(_module: string, _command: string, data: unknown, on: ThreadHandlers): Thread {
    this.started.push({ data, on })
    return { post: () => undefined, stop: () => undefined }
  }
}

function ask(admin: FakeAdmin, question: object, authorization = 'ip'): Promise<FakeAdminResponse> {
  const query = new URLSearchParams({ question: JSON.stringify(question) })
  return admin.ask(`/history?${query.toString()}`, { headers: authorization === '' ? {} : { authorization } })
}

const QUESTION = { ask: 'tree', path: '/a', isDeep: true, at: { zxid: 5 } }

test('history queries run in a thread, one at a time', async () => {
  const threads = new FakeThreads()
  const admin = new FakeAdmin('', { threads })
  const first = ask(admin, QUESTION)
  const second = ask(admin, QUESTION, 'digest super:pw')
  await expect.poll(() => threads.started.length).toBe(1)
  expect(threads.started[0]?.data).toMatchObject({ question: QUESTION, dataDir: '/var/lib/zk', rights: { journal: 'servers' } })
  threads.started[0]?.on.message({ text: 'answer\n', paths: [] })
  threads.started[0]?.on.end(null)
  expect(await first).toMatchObject({ status: 200, body: 'answer\n' })
  await expect.poll(() => threads.started.length).toBe(2)
  expect(threads.started[1]?.data).toMatchObject({ rights: null })
  threads.started[1]?.on.end(new Error('it failed'))
  expect((await second).body).toBe('{"item":"failure","message":"it failed","begin":null}\n')
})

test('an answer ends when read access to one of its nodes is revoked', async () => {
  const threads = new FakeThreads()
  const admin = new FakeAdmin('', { threads })
  const asked = ask(admin, QUESTION)
  await expect.poll(() => threads.started.length).toBe(1)
  admin.tree.add('/a').add('/a/b', { acl: [{ perms: 31, scheme: 'digest', id: 'app:hash' }] })
  for (const path of ['/a', '/a/b', '/a/c']) threads.started[0]?.on.message({ text: `${path}\n`, paths: [path] })
  expect((await asked).body).toMatch(/^\/a\n[^\n]*An ACL changed during the answer[^\n]*\n$/)
})

test('without a leader, history queries need an open tree or the super user', async () => {
  const threads: Threads = {
    start: (_module, _command, _data, on) => {
      on.end(null)
      return { post() {}, stop() {} }
    },
  }
  const admin = new FakeAdmin('', { threads })
  admin.view.servingState = 'not serving'
  expect((await ask(admin, QUESTION)).status).toBe(200)
  admin.tree.add('/closed', { acl: [{ perms: 31, scheme: 'digest', id: 'app:hash' }] })
  expect(await ask(admin, QUESTION)).toMatchObject({ status: 503, body: expect.stringContaining('its ACLs may be outdated') })
  expect((await ask(admin, QUESTION, 'digest super:pw')).status).toBe(200)
})

test('the queue of history queries is bounded', async () => {
  const threads = new FakeThreads()
  const admin = new FakeAdmin('', { threads })
  const asked = Array.from({ length: 8 }, () => ask(admin, QUESTION))
  await expect.poll(() => threads.started.length).toBe(1)
  expect(await ask(admin, QUESTION)).toMatchObject({ status: 429, body: expect.stringContaining('try again later') })
  for (let count = 1; count <= asked.length; count++) {
    await expect.poll(() => threads.started.length).toBe(count)
    threads.started.at(-1)?.on.end(null)
  }
  expect((await Promise.all(asked)).map(({ status }) => status)).toEqual(asked.map(() => 200))
})

test('a query is refused without a login, with invalid fields, without free memory, or if history is disabled', async () => {
  const threads = new FakeThreads()
  const admin = new FakeAdmin('', { threads })
  expect((await ask(admin, QUESTION, '')).status).toBe(401)
  for (const question of [
    ...[{}, { ask: 'tree' }, { ask: 'tree', path: 'a' }, { ask: 'moon', path: '/a' }, { ask: 'difference', path: '/a' }],
    ...[
      { ask: 'tree', path: '/a', at: 'now' },
      { ask: 'changes', path: '/a', countMax: 'x' },
      { ask: 'journal', sessions: [1] },
    ],
  ])
    expect((await ask(admin, question)).status, JSON.stringify(question)).toBe(400)
  const memory = { read: () => ({ usedBytes: 5, limitBytes: 10, limitedBy: 'the machine' }) }
  expect(await ask(new FakeAdmin('', { threads, memory }), QUESTION)).toMatchObject({
    status: 503,
    body: expect.stringContaining('not enough free memory'),
  })
  expect((await ask(new FakeAdmin('admin.history.enabled=false', { threads }), QUESTION)).status).toBe(503)
  expect(threads.started).toEqual([])
})
