import { expect, test } from 'vitest'
import { LESSONS } from '../src/link.ts'
import { open, playLesson } from './play.ts'

const FINDINGS: Record<string, RegExp[]> = {
  election: [
    /^Server 3 leads/,
    /^Server 2 leads epoch 2/,
    /^Servers 1 and 2 have \/news.* 0 entries/,
    /\(2:2\) with server 3’s \(none\). Server 1 won/,
  ],
  write: [
    /through server 1 to the leader, server 3/,
    /not committed/,
    /after 1 of 2 acks/,
    /1, 2 and 3 have/,
    /"v1".* 2 messages/,
  ],
  quorum: [/not committed/, /1, 2 and 3 have \/kept.*CONNECTION_LOSS/, /is a follower/, /1 and 2 still have no leader/],
  sessions: [/have the ephemeral/, /A holds the lock/, /After [67]\.\d s, B holds/, /is lower than/],
  watches: [/read "10"/, /but one event/, /got "12", although servers 1 and 3/, /newest value, "14"/],
  master: [/is the master/, /D and E/, /D has finished/, /task waits/, /E has finished "cook". Tasks done: 2; waiting: 0/],
  'leader-change': [/0 of 3 clients/, /restarted/, /3 of 3 clients.* 0 sessions expired/],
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
