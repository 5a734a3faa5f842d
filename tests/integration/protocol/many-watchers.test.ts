// Tests events for hundreds of clients, which the server sends all at once instead of one after the other.

import { expect, test } from 'vitest'
import { eventTexts } from '../outcomes.ts'
import { ServerFixture } from '../server-fixture.ts'

const WATCHER_COUNT = 400

test('hundreds of watchers of one node each get one event per change, before they can read the change', async () => {
  await using server = await ServerFixture.start({ maxClientCnxns: 0 })
  const writer = await server.connect()
  await writer.create('/w', '0')
  const watchers = await Promise.all(Array.from({ length: WATCHER_COUNT }, () => server.connect()))
  for (let version = 1; version <= 4; version++) {
    await Promise.all(watchers.map((watcher) => watcher.getData('/w', true)))
    await writer.setData('/w', String(version))
    const seen = await Promise.all(watchers.map((watcher) => watcher.getData('/w', false)))
    expect(new Set(seen.map(({ data }) => new TextDecoder().decode(data ?? undefined)))).toEqual(new Set([String(version)]))
    for (const watcher of watchers) expect(eventTexts(watcher.events.splice(0))).toEqual(['changed /w'])
  }
})

test('a client that wrote the change itself gets the event before the reply', async () => {
  await using server = await ServerFixture.start({ maxClientCnxns: 0 })
  const watchers = await Promise.all(Array.from({ length: WATCHER_COUNT }, () => server.connect()))
  const writer = watchers[WATCHER_COUNT / 2] as (typeof watchers)[number]
  await writer.create('/w', '0')
  await Promise.all(watchers.map((watcher) => watcher.getData('/w', true)))
  await writer.setData('/w', '1')
  expect(eventTexts(writer.events)).toEqual(['changed /w'])
})
