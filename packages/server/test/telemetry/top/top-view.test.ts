import { expect, test } from 'vitest'
import { type ClientLoad, ClientLoadTally, type TopReport, TopViewer } from '../../../src/telemetry/top/top-view.ts'

function client(address: string, figures: Partial<ClientLoad>): ClientLoad {
  const nothing = { requests: 0, bytes_in: 0, bytes_out: 0, held_ms: 0, new_connections: 0, connections: 1, watches: 0 }
  return { address, user: '', ...nothing, busiest_session: null, ...figures }
}

function report(fields: Partial<TopReport>): TopReport {
  return { seconds: 2, zxid: 1, requests: 0, clients: [], busy: [], growth: [], sizes: null, ...fields }
}

test('requests add up over the members, while the tree, which they share, counts once', () => {
  const member = (requests: number): TopReport =>
    report({
      requests,
      clients: [client('a', { requests, watches: 3, busiest_session: { id: `0x${requests}`, port: 1, requests } })],
      busy: [['/hot', requests, 0]],
      growth: [['/leak', 10, 100]],
      sizes: [['/leak', 500, 5000]],
    })
  expect(new TopViewer().next([member(20), member(60)])).toMatchObject({
    requests: 40,
    clients: [{ address: 'a', requests: 40, watches: 6, connections: 2, busiest_session: { id: '0x60', requests: 30 } }],
    busiest: [{ path: '/hot', reads: 40, writes: 0 }],
    growing: [{ path: '/leak', nodes: 5, bytes: 50 }],
    largest: [{ path: '/leak', nodes: 500, bytes: 5000 }],
  })
})

test('the waits of held writers add up', () => {
  const reports = [{}, { held_ms: 600 }, { held_ms: 200 }].map((figures) => report({ clients: [client('a', figures)] }))
  expect(new TopViewer().next(reports).clients).toMatchObject([{ held_ms: 400 }])
})

test('growth covers the last minute', () => {
  const viewer = new TopViewer()
  viewer.next([report({ growth: [['/slow', 6, 0]] })])
  const views = Array.from({ length: 30 }, () => viewer.next([report({})]))
  expect(views.at(-2)).toMatchObject({ growth_seconds: 60, growing: [{ path: '/slow', nodes: 0.1 }] })
  expect(views.at(-1)?.growing).toEqual([])
})

test('among many addresses the tally keeps the client with the most requests, and an idle one with many watches', () => {
  const tally = new ClientLoadTally()
  tally.add(client('watcher', { watches: 9000 }))
  for (let i = 0; i < 20_000; i++) tally.add(client(i % 100 === 0 ? 'noisy' : `quiet-${i}`, { requests: 1 }))
  expect(tally.busiest(1)).toMatchObject([{ address: 'noisy', requests: 200 }, { address: 'watcher' }])
  expect(tally.busiest(20_000).length).toBeLessThanOrEqual(2048)
})
