import { expect, test } from 'vitest'
import { LESSONS } from '../src/permalink.ts'
import type { SandboxAction } from '../src/run/sandbox.ts'
import { open, playLesson } from './play.ts'

const FINDINGS: Record<string, RegExp[]> = {
  election: [
    /^Server 3 won/,
    /^Server 2 was elected for epoch 2/,
    /\/news, with zxid 2:2/,
    /epoch \(2\) was higher than server 3’s \(1\).* snapshot/,
  ],
  write: [
    /through server 1 to the leader, server 3/,
    /not committed/,
    /after 1 of 2 acks/,
    /1, 2 and 3 applied/,
    /"v1".* 2 messages/,
  ],
  quorum: [/not committed/, /1, 2 and 3 stored \/kept.*CONNECTION_LOSS/, /became a follower/, /1 and 2 still had no leader/],
  sessions: [
    /stored the ephemeral/,
    /A got the node \S+0, .* B got \S+1,/,
    /After [67]\.\d s, B got/,
    /\(zxid 1:\d+\) was lower than/,
  ],
  watches: [/read "10"/, /but one event/, /got "12", although servers 1 and 3/, /newest value, "14"/],
  master: [/became the master/, /D and E/, /D finished "wash"/, /task waited/, /B became the master. Worker E finished "cook"/],
  'leader-change': [/0 of 3 clients/, /restarted/, /3 of 3 clients.* the same sessions/],
  observers: [/to server 1 and server 2, and an inform to server 4\./, /read "5"/, /1 and 3 committed/, /1 and 4 had no leader/],
}

test.each(LESSONS.map(({ id }) => id))('the lesson %s shows what it promises, with several seeds', async (id) => {
  for (const seed of [1, 2])
    expect((await playLesson(id, seed)).findings).toEqual(FINDINGS[id]?.map((pattern) => expect.stringMatching(pattern)))
})

test.each(LESSONS.map(({ id }) => id))('the link of the lesson %s replays it, although it was played in frames', async (id) => {
  const { player, address } = await open(`#view=${id}`)
  player.speed = 1
  for (const _ of player.sandbox?.steps ?? []) {
    await player.act(['step'])
    while (player.sandbox?.isInStep) await player.frame(37.3)
    for (const member of player.run?.members ?? []) expect(member.log(4).length + (member.tree(9)?.length ?? 0)).toBeLessThan(14)
  }
  await player.pause()
  const replay = await open(address.text)
  expect(replay.player.run?.hash).toBe(player.run?.hash)
  expect(replay.player.sandbox?.progress).toEqual((await playLesson(id)).progress)
})

test.each(LESSONS.map(({ id }) => id))('the first check of the lesson %s fails if the servers are dead', async (id) => {
  const { player } = await open(`#view=${id}`)
  for (const { id } of player.run?.members ?? []) await player.act(['kill', String(id)])
  await player.act(['step'])
  await player.finish()
  await player.act(['step'])
  expect(player.sandbox?.progress.map(({ status }) => status)).toEqual(['failed'])
})

test.each(LESSONS.map(({ id }) => id))('the lesson %s passes if the visitor lets time run between its steps', async (id) => {
  const { player } = await open(`#view=${id}`)
  for (const _ of player.sandbox?.steps ?? []) {
    await player.seek((player.run?.nowMs ?? 0) + 8000)
    await player.act(['step'])
    await player.finish()
  }
  expect(player.sandbox?.progress.map(({ status }) => status)).toEqual(FINDINGS[id]?.map(() => 'passed'))
})

// The lesson, the step before which the visitor acts, the action, and the step that must fail.
test.each<[string, number, SandboxAction, number]>([
  ['election', 1, ['kill', '3'], 1],
  ['election', 2, ['kill', '3'], 2],
  ['election', 2, ['lead', '1'], 2],
  ['election', 4, ['start', '3'], 4],
  ['write', 1, ['type', 'B', 'create /config v1'], 2],
  ['write', 5, ['kill', 'B'], 5],
  ['quorum', 2, ['kill', '4'], 2],
  ['quorum', 3, ['rejoin', '4'], 3],
  ['quorum', 4, ['kill', '2'], 4],
  ['sessions', 1, ['type', 'A', 'create /alive A'], 1],
  ['sessions', 3, ['type', 'A', 'unlock'], 3],
  ['sessions', 4, ['resume', 'A'], 4],
  ['watches', 1, ['type', 'B', 'create /price 10'], 1],
  ['watches', 2, ['type', 'A', 'set /price 9'], 2],
  ['watches', 3, ['kill', 'A'], 3],
  ['master', 2, ['type', 'E', 'worker'], 2],
  ['master', 3, ['type', 'C', 'create /tasks/wash'], 3],
  ['master', 4, ['kill', 'A'], 4],
  ['leader-change', 1, ['lead', '2'], 1],
  ['leader-change', 3, ['lead', '1'], 3],
  ['observers', 3, ['kill', '3'], 3],
  ['observers', 4, ['start', '2'], 4],
])('in the lesson %s, before step %i, the action %j makes step %i fail', async (id, before, action, failing) => {
  const { player } = await open(`#view=${id}`)
  for (let step = 1; step <= failing; step++) {
    if (step === before) {
      await player.act(action)
      await player.seek((player.run?.nowMs ?? 0) + 2000)
    }
    await player.act(['step'])
    await player.finish()
  }
  expect(player.sandbox?.progress.map(({ status }) => status)).toEqual([...Array(failing - 1).fill('passed'), 'failed'])
})
