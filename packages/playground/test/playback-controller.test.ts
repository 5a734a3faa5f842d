import { scenarioOfSeed, simulate } from '@tskeeper/simulator'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { PERMALINK_LENGTH_MAX, parsePermalink } from '../src/permalink.ts'
import type { Sandbox, SandboxAction } from '../src/run/sandbox.ts'
import type { SimulatorRun } from '../src/run/simulator-run.ts'
import { failingScenario, open } from './play.ts'

async function freePlay(link: string, ...actions: SandboxAction[]) {
  const { player, address } = await open(`#view=free${link}`)
  for (const action of actions) {
    await player.act(action)
    await player.seek((player.run?.nowMs ?? 0) + 1500)
  }
  return { player, address, run: player.sandbox as NonNullable<typeof player.sandbox> }
}

test('commands reach the ensemble, and watches fire', async () => {
  const lines = ['create /a one two', 'ls -w /a', 'create -e -s /a/n', 'get -w /a', 'set /a 3', 'delete /a', 'get /b', 'unlock']
  const { run } = await freePlay('&voters=5&observers=1', ...lines.map((line): SandboxAction => ['type', 'B', line]))
  expect(run.client('B').calls.map(({ result, error }) => result ?? error)).toEqual([
    ...['created /a', '[]', 'created /a/n0000000000', '"one two"', 'version 1'],
    ...['NOT_EMPTY', 'NO_NODE', 'this client holds no lock'],
  ])
  const events = run.recentEvents(99).filter(({ who, text }) => who === 'client B' && text.startsWith('gets a watch event'))
  expect(events.map(({ text }) => text.split(': ')[1])).toEqual(['/a has other children', '/a changed'])
  expect(run.member(6).role).toBe('observer')
  expect(run.member(6).tree(9)).toEqual([
    { path: '/a', data: '3', isEphemeral: false },
    { path: '/a/n0000000000', data: '', isEphemeral: true },
  ])
})

test('a flag counts after the path too, and is never stored as data', async () => {
  const { run } = await freePlay('', ['type', 'A', 'create /z -e'], ['type', 'A', 'create /n -5'])
  expect(run.member(1).tree(9)).toEqual([
    { path: '/n', data: '-5', isEphemeral: false },
    { path: '/z', data: '', isEphemeral: true },
  ])
  expect(() => parsePermalink('#do=[[1,"type","A","create /z -w"]]')).toThrow('does not have the form: create [-e] [-s]')
})

test('a run says that it has reached its last moment', async () => {
  const { player } = await open('#view=free&at=299990')
  expect(player.problem).toBe('')
  await player.toggle()
  await player.frame(100)
  await player.pause()
  expect(player.problem).toContain('limit of 300 s')
})

test('a write is shown with the messages of the protocol', async () => {
  const { run } = await freePlay('', ['type', 'A', 'create /a'])
  const messages = run.traffic.history.filter(
    ({ sentMs, from, to }) => sentMs >= 2000 && [from.name, to.name].includes('server 1'),
  )
  expect(messages.map(({ label }) => label)).toEqual(['create', 'request', 'proposal 1:4', 'ack 1:4', 'commit 1:4', 'reply'])
  expect(messages[2]?.fields).toMatchObject({ zxid: '1:4 (0x100000004)', change: 'create /a' })
})

test('the leader moves, and a cut link or a pause keeps a write from a server', async () => {
  const { run } = await freePlay('&voters=5', ['lead', '1'], ['pause', '4'], ['cut', '1', '3'], ['type', 'A', 'create /a x'])
  expect(run.leader?.id).toBe(1)
  expect(run.members.map((member) => member.dataOf('/a'))).toEqual(['x', 'x', null, null, 'x'])
})

test('followers first report a silent leader, and then vote', async () => {
  const { run } = await freePlay('', ['pause', '3'])
  const labels = run.traffic.history
    .filter(({ family, sentMs }) => family === 'election' && sentMs > 2000)
    .map(({ label }) => label)
  expect([labels[0], labels.at(-1)]).toEqual(['3 is silent', 'vote for 2'])
})

test('going back is a replay, the actions ahead happen again, and a new action replaces them', async () => {
  const { player, run } = await freePlay('', ['type', 'A', 'create /a x'], ['kill', '3'])
  await player.seek(2050)
  await player.forward()
  const before = [player.run?.nowMs, player.run?.hash]
  await player.forward()
  await player.back()
  expect([player.run?.nowMs, player.run?.hash]).toEqual(before)
  expect(player.sandbox?.member(3).role).toBe('leader')
  await player.seek(run.nowMs)
  expect(player.run?.hash).toBe(run.hash)
  await player.seek(2500)
  await player.act(['kill', '1'])
  expect(player.link.actions.map((action) => action.join(' '))).toEqual(['2000 type A create /a x', '2500 kill 1'])
})

test.each([0, 1, 10])('at speed %i, the link follows the playback, no more often than browsers allow', async (speed) => {
  const { player, address } = await open('#view=free')
  player.speed = speed
  await player.act(['type', 'A', 'create /a x'])
  while (!player.sandbox?.client('A').calls[0]?.result) await player.frame(16)
  expect((await open(address.text)).player.sandbox?.client('A').calls[0]?.result).toBe('created /a')
  await player.act(['kill', '2'])
  await player.act(['kill', '3'])
  let count = 0
  player.onLink = () => count++
  for (let realMs = 0; realMs < 10_000; realMs += 50) await player.frame(50)
  expect(count).toBeGreaterThanOrEqual(20)
  expect(count).toBeLessThanOrEqual(35)
})

test.each([1, 2, 3, 4, 5, 6])(
  'with the faults of seed %i, trees show only committed writes, and isolation lasts',
  async (seed) => {
    const verbs = fc.constantFrom('isolate', 'rejoin', 'kill', 'start')
    const faults = await fc.sample(fc.tuple(verbs, fc.constantFrom('1', '2', '3'), fc.nat(120)), { seed, numRuns: 25 })
    const { player, run } = await freePlay(`&seed=${seed}`)
    const isolated = new Set<string>()
    for (const [index, [verb, id, delayMs]] of faults.entries()) {
      await player.act(['type', 'ABC'[index % 3] ?? '', `create /n${index}`])
      await player.seek(run.nowMs + delayMs)
      await player.act([verb, id])
      if (verb === 'isolate') isolated.add(id)
      if (verb === 'rejoin') isolated.delete(id)
      await run.advance(run.nowMs + 600, () => {
        for (const member of run.members.filter(({ isTreeAhead }) => !isTreeAhead)) {
          const pending = member.log(4).filter(({ zxid, text }) => zxid > member.committedZxid && text.startsWith('create '))
          expect(pending.filter(({ text }) => member.dataOf(text.slice('create '.length)) !== null)).toEqual([])
        }
        return false
      })
      for (const { id: one, machine: from } of run.members) {
        expect(run.links.canRejoin(from)).toBe(isolated.has(String(one)))
        for (const { id: other, machine: to } of run.members.slice(one))
          expect(run.traffic.isCut({ from, to })).toBe(isolated.has(String(one)) || isolated.has(String(other)))
      }
    }
  },
)

const cutLinks = ({ links }: Sandbox): string[] =>
  links.all.filter((link) => links.isCut(link)).map(({ from, to }) => `${from.name.at(-1)}-${to.name.at(-1)}`)

test('a server whose last link is cut can be reconnected, until one link is repaired', async () => {
  const { player, run } = await freePlay('', ['cut', '1', '2'], ['cut', '2', '3'], ['mend', 'A', '2'])
  const offers = (): boolean[] => run.members.map(({ machine }) => run.links.canRejoin(machine))
  expect(offers()).toEqual([false, true, false])
  await player.act(['mend', '1', '2'])
  expect(offers()).toEqual([false, false, false])
})

test('reconnecting a server restores its links to servers that had merely lost their last one', async () => {
  const { run } = await freePlay('', ['isolate', '1'], ['cut', '2', '3'], ['rejoin', '1'])
  expect(cutLinks(run)).toEqual(['2-3'])
})

test.each([1, 2, 3])('after the cuts and repairs of seed %i, each button has done what it says', async (seed) => {
  const server = fc.constantFrom('1', '2', '3')
  const machine = fc.constantFrom('1', '2', '3', 'A')
  const action = fc.oneof(
    { weight: 6, arbitrary: fc.tuple(fc.constantFrom('isolate', 'rejoin'), machine) },
    {
      weight: 8,
      arbitrary: fc.tuple(fc.constantFrom('cut', 'cut', 'mend'), machine, server).filter(([, one, other]) => one !== other),
    },
    { weight: 1, arbitrary: fc.tuple(fc.constant('heal')) },
  )
  const { player, run, address } = await freePlay(`&seed=${seed}`)
  const cut = new Set<string>()
  const isolated = new Set<string>()
  const nameOf = (one: string, other: string): string => (one === 'A' || one < other ? `${one}-${other}` : `${other}-${one}`)
  for (const words of await fc.sample(action, { seed, numRuns: 120 })) {
    await player.act(words)
    const [verb, who = '', other] = words
    const peers = other === undefined ? ['1', '2', '3'].filter((id) => id !== who) : [other]
    if (verb === 'heal') for (const set of [cut, isolated]) set.clear()
    else if (verb === 'isolate') isolated.add(who)
    else if (verb !== 'cut') isolated.delete(who)
    if (verb === 'mend' && who !== 'A') isolated.delete(other ?? '')
    for (const peer of peers) {
      if (verb === 'cut' || verb === 'isolate') cut.add(nameOf(who, peer))
      else if (who === 'A' || !isolated.has(peer)) cut.delete(nameOf(who, peer))
    }
    expect(cutLinks(run).sort(), words.join(' ')).toEqual([...cut].sort())
  }
  expect((await open(address.text)).player.run?.hash).toBe(run.hash)
})

test('repairing all links heals a split of two servers against three', async () => {
  const split = ['1', '2'].flatMap((one) => ['3', '4', '5'].map((other): SandboxAction => ['cut', one, other]))
  const { player, run } = await freePlay('&voters=5', ...split, ['type', 'B', 'create /a x'], ['heal'])
  await player.seek(run.nowMs + 20_000)
  expect(run.members.map((member) => member.dataOf('/a'))).toEqual(['x', 'x', 'x', 'x', 'x'])
})

test.each(['lock /jobs/', 'lock //a', 'lock /a/..', 'lock /e/child', 'create /a/', 'get /a/', 'ls /a/.', 'sync /a/', 'unlock'])(
  'after "%s" has failed, the client can take a lock',
  async (line) => {
    const { run } = await freePlay('', ...['create -e /e', line, 'lock /jobs'].map((one): SandboxAction => ['type', 'A', one]))
    const [, failed, next] = run.client('A').calls
    expect([failed?.error, next?.result]).toEqual([expect.any(String), expect.stringMatching(/^holds the lock/)])
  },
)

test('a busy client says how to free it, and unlock ends the wait for a lock', async () => {
  const lines = ['lock /a', 'lock /b', 'unlock', 'worker', 'lock /b'].map((line): SandboxAction => ['type', 'B', line])
  const { run } = await freePlay('', ['type', 'A', 'lock /a'], ...lines)
  expect(run.client('B').calls.map(({ result, error }) => result ?? error)).toEqual([
    'ABORTED',
    'this client is busy (wants lock); type unlock, or use another one',
    'no longer waits',
    'started',
    expect.stringMatching(/^this client is busy .*; kill and start it/),
  ])
  expect(
    run
      .member(1)
      .tree(40)
      ?.filter(({ path }) => path.startsWith('/a/')),
  ).toHaveLength(1)
})

test.each([
  { line: 'lock /l', holding: 'holds lock', waiting: 'wants lock' },
  { line: 'master', holding: 'master', waiting: 'standby' },
])('after "$line", a lease that is lost without a quorum passes to the next client', async ({ line, holding, waiting }) => {
  const { player, run } = await freePlay('', ['type', 'A', line], ['type', 'B', line])
  const parts = (): string[] => [run.client('A').part, run.client('B').part]
  expect(parts()).toEqual([holding, waiting])
  for (const id of ['1', '2']) await player.act(['kill', id])
  await run.advance(run.nowMs + 30_000, () => run.client('A').part !== holding)
  for (const id of ['1', '2']) await player.act(['start', id])
  await player.seek(run.nowMs + 30_000)
  expect(parts()[1]).toBe(holding)
})

test('an action in the past forgets a selected message of the future', async () => {
  const { player, run } = await freePlay('', ['type', 'A', 'create /a'])
  await player.select({ messageId: run.traffic.history.at(-1)?.id ?? null })
  await player.act(['type', 'A', 'get /a'])
  expect(player.link.messageId).not.toBeNull()
  await player.seek(run.beginMs)
  await player.act(['kill', '1'])
  expect(player.link.messageId).toBeNull()
})

test('an action that would make the link too long is refused', async () => {
  const { player, address } = await open('#view=free')
  while (player.problem === '') await player.act(['type', 'A', `get /${'é'.repeat(150)}`])
  expect(player.problem).toContain('This run is full')
  expect(parsePermalink(address.text).actions).toHaveLength(8)
})

test.each([
  ['view=nothing', 'There is no view "nothing"'],
  ['voters=6', '"voters" must be a whole number from 3 to 5, not "6"'],
  ['client=B', 'There is no client "B". Use A.'],
  ['message=x', '"message" must be a whole number'],
  ['seed=1.5', '"seed" must be a whole number'],
  ['at=1e9', '"at" must be a number from 0 to 300000, not "1e9"'],
  ['do=[[1,', 'must be a list of actions'],
  ['do=[[5,"step"],[4,"step"]]', 'Action 2 must begin with a time from 5'],
  ['do=[[1,"kill","4"]]', 'Action 1 is not possible'],
  ['do=[[1,"constructor","1"]]', 'Action 1 is not possible'],
  ['do=[[1,"type","A","toString /"]]', 'There is no command "toString"'],
  ['do=[[1,"type","A","set /a"]]', 'does not have the form: set /path data'],
  ['do=[[1,"type","A","get -e /a"]]', 'does not have the form: get [-w] /path'],
  [`do=[${Array(201).fill('[1,"step"]').join()}]`, 'may have 200 actions, not 201'],
  ['x'.repeat(PERMALINK_LENGTH_MAX), 'may have 8000 characters, not 8001'],
])('bad link %# is refused with its reason', (text, reason) => {
  expect(() => parsePermalink(`#${text}`)).toThrow(reason)
})

test("stepping through a simulator's run, forth and back, does not change it", async () => {
  const { player } = await open('#view=simulator&seed=3&at=900')
  await player.back()
  player.speed = 10
  await player.toggle()
  while (!player.run?.isOver) {
    await player.frame(41)
    for (const member of player.run?.members ?? []) expect(member.log(4).length + (member.tree(9)?.length ?? 0)).toBeLessThan(14)
  }
  await player.pause()
  expect(player.run.hash).toBe((await simulate(scenarioOfSeed(3))).hash)
})

test('a scenario from a file stops at its failure, and steps back from there', async () => {
  const { failure, virtualMs } = await simulate(failingScenario())
  const { player } = await open('')
  await player.openFile(new File([JSON.stringify(failingScenario())], 'short.json'))
  await player.finish()
  expect(failure?.message).toMatch(/^connections are kept/)
  expect((player.run as SimulatorRun).outcome).toMatchObject({ failure, virtualMs })
  await player.back()
  expect(player.run?.isOver).toBe(false)
  expect(player.run?.nowMs).toBeLessThan(virtualMs)
  await player.openFile(new File(['{"seed":1}'], 'other.json'))
  expect(player.problem).toMatch(/^other.json is not a scenario.*it needs a seed, traits/)
  await player.open('')
})
