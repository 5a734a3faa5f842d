// Tests the service against a real server in this process: npx vitest run examples/service

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { connect, READ_ACL, silentLogger } from 'tskeeper/client'
import { FifoQueue, GiveBackError } from 'tskeeper/recipes'
import { startServer } from 'tskeeper/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type Mail, type Options, Service, type Work } from './service.ts'

const SETTINGS = '/mailer/settings'
const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 30_000, interval: 10 })

/** A server with the operator's settings, and a record of the work of all instances. */
async function startSite() {
  const server = await startServer({ properties: { maxSessionTimeout: 600_000 } })
  onTestFinished(() => server[Symbol.asyncDispose]())
  const operator = await connect(server.connectString)
  onTestFinished(() => operator.close({ deadlineMs: 100 }))
  await operator.create(SETTINGS, '{"sender":"operator","planEveryMs":10}', { withParents: true })
  const due: Mail[] = []
  const sent: string[] = []
  const archived: string[] = []
  const readers = new Map<string, number>()

  function start(port: number, work: Partial<Work> = {}, options: Partial<Options> = {}) {
    // The session outlasts the test's timeout, so a test fails if anything waits for an expiry.
    const service = new Service(
      {
        servers: server.connectString,
        name: `mailer-${port}`,
        sessionTimeoutMs: 600_000,
        drainMs: 600_000,
        inboxes: ['a', 'b'],
        logger: silentLogger,
        ...options,
      },
      {
        plan: async () => due.splice(0),
        send: async ({ id }, { sender }) => void sent.push(`${id} from ${sender}`),
        archive: async ({ id, sender }) => void archived.push(`${id} from ${sender}`),
        readInbox: (inbox) => void readers.set(inbox, port),
        ...work,
      },
    )
    const shutdown = new AbortController()
    const running = service.run('127.0.0.1', port, shutdown.signal)
    const stop = (): Promise<void> => {
      shutdown.abort()
      return running
    }
    onTestFinished(async () => void (await Promise.allSettled([stop()])))
    return { problems: () => service.problems(), running, stop }
  }

  const order = (id: string): number => due.push({ id, to: 'customer@example.com' })
  return { server, operator, start, order, sent, archived, readers: () => [...readers.values()].sort() }
}

test("instances share the inboxes, keep the operator's settings, and take over from one that stops", async () => {
  const { start, order, sent, readers } = await startSite()
  const first = start(8001)
  order('one')
  await eventually(() => sent).toEqual(['one from operator'])
  start(8002)
  await eventually(readers).toEqual([8001, 8002])
  await first.stop()
  order('two')
  await eventually(readers).toEqual([8002, 8002])
  await eventually(() => sent).toEqual(['one from operator', 'two from operator'])
})

test("the first instance limits the rate of mails, and later ones keep the operator's rate", async () => {
  const { operator, start } = await startSite()
  const mails = new FifoQueue(operator, '/mailer/mails')
  const rate = { count: 7, windowMs: 60_000 }
  await eventually(start(8001).problems).toEqual([])
  expect((await mails.limits()).rate).toEqual({ count: 100, windowMs: 1_000 })
  await mails.setLimits({ rate })
  await eventually(start(8002).problems).toEqual([])
  expect((await mails.limits()).rate).toEqual(rate)
})

test('a mail that is sent again after an expired session is archived once', async () => {
  const { server, operator, start, order, archived } = await startSite()
  const mails = new FifoQueue(operator, '/mailer/mails')
  const sent = new FifoQueue(operator, '/mailer/sent')
  const send = vi.fn<Work['send']>().mockImplementationOnce(async (_mail, _settings, { path }) => {
    const claim = await operator.get(path.replace('/entries/', '/taken/'))
    await server.expireSession(claim.stat.ephemeralOwner)
  })
  start(8001, { send })
  order('one')
  await eventually(() => send).toHaveBeenCalledTimes(2)
  await eventually(async () => [await mails.size(), await sent.size()]).toEqual([0, 0])
  expect(archived).toEqual(['one from operator'])
})

test('a mail that fails holds back the later mails of its recipient', async () => {
  const { start, order } = await startSite()
  const send = vi.fn<Work['send']>().mockRejectedValueOnce(new Error('the provider is down'))
  start(8001, { send })
  order('one')
  order('two')
  await eventually(() => send.mock.calls.map(([{ id }]) => id)).toEqual(['one', 'one', 'two'])
})

test('a failure of the archive does not send the mail again', async () => {
  const { start, order, sent } = await startSite()
  const archive = vi.fn<Work['archive']>().mockRejectedValueOnce(new Error('the archive is down'))
  start(8001, { archive })
  order('one')
  await eventually(() => archive.mock.calls.map(([, { attempt }]) => attempt)).toEqual([1, 2])
  expect(sent).toEqual(['one from operator'])
})

test('a mail that the provider wants later pauses the queue and keeps its attempt, and an operator can send it now', async () => {
  const { operator, start, order } = await startSite()
  const mails = new FifoQueue(operator, '/mailer/mails')
  const send = vi.fn<Work['send']>().mockRejectedValueOnce(new GiveBackError({ delayMs: 3_600_000 }))
  start(8001, { send })
  order('one')
  await eventually(() => mails.jobCounts()).toMatchObject({ delayed: 1 })
  expect(await mails.isPaused()).toBe(true)
  await mails.resume()
  await mails.runNow(send.mock.calls[0]?.[2].id ?? null)
  await eventually(() => send.mock.calls.map(([, , { attempt }]) => attempt)).toEqual([1, 1])
})

test("the leader's node names its instance", async () => {
  const { operator, start } = await startSite()
  start(8001)
  const leader = async () => operator.get(`/mailer/leader/${(await operator.children('/mailer/leader'))[0]}`)
  await eventually(async () => Buffer.from((await leader()).data).toString()).toBe('mailer-8001')
})

test('an instance works again after its session has expired', async () => {
  const { server, operator, start, order, sent } = await startSite()
  const { problems } = start(8001)
  await eventually(problems).toEqual([])
  const [id] = await operator.children('/services/mailer')
  const owner = async () => (await operator.exists(`/services/mailer/${id}`))?.ephemeralOwner ?? 0n
  const session = await owner()
  await server.expireSession(session)
  await eventually(owner).not.toBeOneOf([0n, session])
  order('one')
  await eventually(() => sent).toEqual(['one from operator'])
})

test('invalid settings fail the health check, and the last valid ones stay in use', async () => {
  const { operator, start, order, sent } = await startSite()
  const { problems } = start(8001)
  await eventually(problems).toEqual([])
  await operator.set(SETTINGS, '{"sender":7}')
  await eventually(problems).toEqual([expect.stringContaining('the settings are invalid')])
  order('one')
  await eventually(() => sent).toEqual(['one from operator'])
})

test('an error in one inbox restarts only that inbox', async () => {
  const { start } = await startSite()
  const readInbox = vi.fn<Work['readInbox']>().mockRejectedValueOnce(new Error('unreadable'))
  start(8001, { readInbox })
  await eventually(() => readInbox.mock.calls.map(([, signal]) => signal.aborted)).toEqual([true, false, false])
})

test('a part that cannot continue ends the whole instance', async () => {
  const { operator, start } = await startSite()
  await operator.create('/mailer/leader', '', { acl: READ_ACL })
  await expect(start(8001).running).rejects.toMatchObject({ code: 'NO_AUTH' })
  await eventually(() => operator.children('/services/mailer')).toEqual([])
})

test('a shutdown unregisters first, and then lets a running job finish', async () => {
  const { operator, start, order } = await startSite()
  const finishers: (() => void)[] = []
  const { stop } = start(8001, { send: () => new Promise((resolve) => finishers.push(resolve)) })
  order('one')
  await eventually(() => finishers).toHaveLength(1)
  const stopping = stop()
  await eventually(() => operator.children('/services/mailer')).toEqual([])
  finishers[0]?.()
  await stopping
  expect(await operator.children('/mailer/mails/entries')).toEqual([])
})

test.each(['pause', 'kill'] as const)('a shutdown ends after a %s of the server, even if work hangs', async (outage) => {
  const { server, start } = await startSite()
  const readInbox = vi.fn(() => new Promise<void>(() => {}))
  const working = start(8001, { readInbox }, { drainMs: 10 })
  await eventually(() => readInbox).toHaveBeenCalled()
  server[outage]()
  const starting = start(8002)
  await Promise.all([working.stop(), starting.stop()])
  for (const { problems } of [working, starting]) expect(problems()).toContain('the client is closed')
})

test('the program publishes first settings, sends and archives mails, answers its health check, and ends at SIGTERM', async () => {
  await using server = await startServer()
  const main = fileURLToPath(new URL('main.ts', import.meta.url))
  const env = { ...process.env, SERVERS: server.connectString, ADDRESS: '127.0.0.1', PORT: '0', WORK_MS: '1' }
  const child = spawn(process.execPath, [main], { env })
  onTestFinished(() => void child.kill('SIGKILL'))
  let log = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk))
  await eventually(() => log).toContain('"archived"')
  const response = await fetch(/"url":"(.*?)"/.exec(log)?.[1] ?? '')
  expect([response.status, await response.json()]).toEqual([200, { problems: [] }])
  child.kill('SIGTERM')
  // Windows ends a process without calling its handlers.
  expect(await once(child, 'exit')).toEqual(process.platform === 'win32' ? [null, 'SIGTERM'] : [0, null])
})
