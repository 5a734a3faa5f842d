// Calls from plain JavaScript, without type checking.

import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import * as api from '../src/index.ts'

type Loose = any // oxlint-disable-line typescript/no-explicit-any

const kit: Loose = api
let ensemble: Loose

beforeAll(async () => {
  ensemble = await kit.startEnsemble(2, { observers: '1' })
})

afterAll(() => ensemble[Symbol.asyncDispose]())

test.each<[() => unknown, string | RegExp]>([
  [() => kit.startServer({ properties: new Map() }), 'an object with keys of zoo.cfg'],
  [() => kit.startServer({ disk: 'file' }), "it must be 'memory', 'files' or a Disk"],
  [() => kit.startServer({ port: 'any' }), 'options.port is the string "any"'],
  [() => kit.startServer(2181), 'it must be an object such as { port, '],
  [() => kit.startServer({ colour: null }), 'startServer: options has the unknown key "colour"; the known keys are'],
  [() => kit.startServer({ tickTime: 50 }), 'keys of zoo.cfg belong in properties'],
  [() => kit.startServer({ dataDir: 'data' }), 'known keys are directory'],
  [() => kit.startEnsemble(2, { observer: 1 }), 'known keys are observers'],
  [() => kit.startEnsemble(2, { time: {} }), 'unknown key "time"'],
  [() => ensemble.server(1).whenReady({ deadlineMs: 5 }), 'unknown key "deadlineMs"; this call takes no options'],
  [() => kit.startEnsemble({ voters: 3 }), 'voters is an object'],
  [() => ensemble.partition([1], [2, 3]), 'groups[0][0] is 1; it must be a server such as ensemble.server(1)'],
  [() => kit.startServer({ properties: { tickTime: 'fast' } }), /tickTime.*fast/],
  [() => ensemble.expireSession({ sessionId: 1n }), 'a bigint such as zk.sessionId'],
])('%s is refused', async (call, message) => {
  await expect(async () => await call()).rejects.toThrow(message)
  expect(ensemble.servers.map((server: Loose) => server.isRunning && !server.isPaused)).toEqual([true, true, true])
})

const stopped = async (starting: Promise<Loose>) => (await starting).stop()

test.each<[() => unknown, string]>([
  [() => stopped(kit.startServer({ properties: { ticktime: 50 } })), '"ticktime" is ignored; write tickTime'],
  [async () => (await kit.startEnsemble(2)).stop(1), 'server(id).stop() stops one member'],
  [() => ensemble.heal([ensemble.server(1)]), 'heal() restores all links'],
  [async () => (await kit.startServer()).kill('SIGSTOP'), 'use pause() and resume()'],
  [() => [ensemble.server(1).pause(500), ensemble.server(1).resume()], 'until resume()'],
])('%s works, with a warning', async (call, message) => {
  using warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  await call()
  expect(warn.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining(message)])
})

test('every public entry with parameters refuses a value that it cannot use', async () => {
  const unchecked: string[] = []
  for (const owner of [kit, ensemble, ensemble.server(1)]) {
    const names = owner === kit ? Object.keys(kit) : Object.getOwnPropertyNames(Object.getPrototypeOf(owner))
    for (const name of names.filter((each) => each !== 'constructor' && typeof owner[each] === 'function')) {
      if (/^(?:startServer|stop|kill|pause|resume|heal|describe|followers|observers)$/.test(name)) continue
      const outcome = await (async () => owner[name](Promise.resolve()))().catch(String)
      if (!String(outcome).includes('is an await missing?')) unchecked.push(name)
    }
  }
  // A server's `whenReady` has no parameters.
  expect(unchecked).toEqual(['whenReady'])
})

test('an unknown property gives one warning, as in zoo.cfg, and the server starts', async () => {
  using warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  for (let round = 0; round < 2; round++) {
    await using server = await kit.startServer({ port: '0', name: undefined, properties: { tickTime: undefined, colour: 'red' } })
    expect(server.mode).toBe('standalone')
  }
  expect(warn.mock.calls.map(([message]) => message)).toEqual([
    expect.stringMatching(/^testing: startServer: the unknown property "colour" is ignored$/),
  ])
})

test('methods can be passed as test hooks and event listeners', async () => {
  using _warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  await using server = await kit.startServer()
  server.kill('SIGTERM', 15)
  await server.start(() => 'the context of a test')
  await server.restart({ task: { name: 'a test' } })
  ensemble.heal(['a result'])
  expect(server.mode).toBe('standalone')
})
