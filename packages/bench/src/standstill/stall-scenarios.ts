// The operations that could stall a server, ordered so that each one finds the data that it needs.

import { once } from 'node:events'
import { connect } from 'node:net'
import {
  AddWatchMode,
  type ByteWriter,
  CreateMode,
  ErrorCode,
  type MultiPart,
  OPEN_ACL,
  Op,
  writeCreateRequest,
  writeMultiRequest,
} from '@tskeeper/protocol/server'
import { fourLetterReply, LOOPBACK_HOST, sleep } from '../compare/server-probes.ts'
import { BulkClient } from './bulk-client.ts'

export interface BenchmarkContext {
  readonly port: number
  readonly adminPort: number
  readonly ephemerals: number
  readonly watches: number
  /** The number of parent nodes over which `runWatchedEnd` spreads its ephemeral nodes. */
  readonly parents: number
  /** The number of sessions in the last part of the run. */
  readonly sessions: number
  /** Runs the operation, and prints its row. */
  readonly measure: (name: string, operation: () => Promise<unknown>) => Promise<void>
}

const WORDS = 'conf cons crst dirs dump envi gtmk hash isro mntr reqs ruok srst srvr stat wchc wchp wchs'.split(' ')
/** The admin commands that the benchmark skips, because they need authentication or arguments. */
const COMMANDS_LEFT_OUT = /^(restore|snapshot|shed|set_trace_mask|move_leader|top)/
/** This many paths make a request of nearly a megabyte, the largest allowed. */
const PATHS_PER_REQUEST = 25_000
const CREATES_PER_REQUEST = 18_000
/** The number of children of `/group`: just few enough for the server to process them without yielding. */
const GROUP_COUNT = 8000
const OPENED_AT_ONCE = 100
/** The least timeout of the sessions that are left to expire. */
const SILENT_TIMEOUT_MS = 20_000
/** None of them may expire while the others are being opened, which takes a slow machine up to this long for each. */
const OPENING_MS = 2

const member = (index: number): string => `/services/member-${index}`
const missing = (index: number): string => `/services/missing-${index}`

export async function runStallScenarios(stage: BenchmarkContext): Promise<void> {
  const { port, ephemerals, watches, measure } = stage
  const owner = await BulkClient.open(port)
  const watcher = await BulkClient.open(port)
  await create(owner, () => '/services')
  await measure(`create ${ephemerals} ephemerals`, () => create(owner, member, ephemerals, CreateMode.ephemeral))
  await measure(`set ${watches} watches`, () => watcher.request(Op.exists, read(missing, true), watches, ErrorCode.NO_NODE))
  await runReads(stage, owner)
  await runFloods(stage, owner)
  await runLongMultis(stage, owner)
  await runListings(stage)
  await measure('set a quota', async () => {
    for (const name of ['', '/zookeeper_limits', '/zookeeper_stats'])
      await create(owner, () => `/zookeeper/quota/services${name}`)
  })
  await measure('end of the session', () => owner.close())
  await measure('end of the watching connection', () => watcher.close())
  await runWatchedEnd(stage)
  await runCrowd(stage)
}

async function runReads({ ephemerals, measure }: BenchmarkContext, owner: BulkClient): Promise<void> {
  const counted = async (op: number, write: Write): Promise<void> => {
    const count = await owner.request(op, write)
    if (count !== ephemerals) throw new Error(`got ${count} nodes, expected ${ephemerals}`)
  }
  const multiRead = (op: typeof Op.getData | typeof Op.getChildren, paths: readonly string[]): Promise<number> =>
    owner.request(Op.multiRead, (out) =>
      writeMultiRequest(
        out,
        paths.map((path) => ({ op, request: { path, watch: false } })),
      ),
    )
  for (const name of ['getChildren', 'getChildren again'])
    await measure(name, () =>
      counted(
        Op.getChildren,
        read(() => '/services', false),
      ),
    )
  await measure('getEphemerals', () => counted(Op.getEphemerals, (out) => out.writeString('/services')))
  await measure('getAllChildrenNumber', () => counted(Op.getAllChildrenNumber, (out) => out.writeString('/services')))
  await create(owner, () => '/services/other')
  await measure('multiRead of the children, twice', () => multiRead(Op.getChildren, ['/services', '/services']))
  await measure(`multiRead of ${PATHS_PER_REQUEST} nodes`, () =>
    multiRead(
      Op.getData,
      Array.from({ length: PATHS_PER_REQUEST }, (_, index) => member(index)),
    ),
  )
  await owner.request(Op.create, (out) =>
    writeCreateRequest(out, { path: '/big', data: new Uint8Array(1_000_000), acl: OPEN_ACL, flags: CreateMode.persistent }),
  )
  await measure('multiRead of 60 MB', () => multiRead(Op.getData, Array<string>(60).fill('/big')))
}

/** Sends thousands of cheap requests without a pause. */
async function runFloods({ port, measure }: BenchmarkContext, client: BulkClient): Promise<void> {
  await create(client, () => '/group')
  await create(client, (index) => `/group/${index}`, GROUP_COUNT)
  await measure(`500 times getAllChildrenNumber of ${GROUP_COUNT} nodes`, () =>
    client.request(Op.getAllChildrenNumber, (out) => out.writeString('/group'), 500),
  )
  await measure('500 times getData of 1 MB', () =>
    client.request(
      Op.getData,
      read(() => '/big', false),
      500,
    ),
  )
  const sets = (count: number): MultiPart[] =>
    Array.from({ length: count }, (_, index) => ({
      op: Op.setData,
      request: { path: `/group/${index % GROUP_COUNT}`, data: null, version: -1 },
    }))
  const thousand = sets(1000)
  await measure('500 times a multi of 1000 changes', () => multi(client, thousand, 500))
  const others = await Promise.all(Array.from({ length: 100 }, () => BulkClient.open(port)))
  await measure('the same from 100 clients', () => Promise.all(others.map((other) => multi(other, thousand, 5))))
  await Promise.all(others.map((other) => other.close()))
  await measure(`multi of ${PATHS_PER_REQUEST} changes`, () => multi(client, sets(PATHS_PER_REQUEST)))
}

/** The longest multis that `jute.maxbuffer` allows by default. */
async function runLongMultis({ measure }: BenchmarkContext, client: BulkClient): Promise<void> {
  const creates = (from: number): MultiPart[] =>
    Array.from({ length: CREATES_PER_REQUEST }, (_, index) => ({
      op: Op.create,
      request: { path: `/m/${from + index}`, data: null, acl: OPEN_ACL, flags: CreateMode.persistent },
    }))
  const deletes = Array.from(
    { length: 2 * CREATES_PER_REQUEST },
    (_, index): MultiPart => ({ op: Op.delete, request: { path: `/m/${index}`, version: -1 } }),
  )
  await create(client, () => '/m')
  for (const from of [0, CREATES_PER_REQUEST])
    await measure(`multi of ${CREATES_PER_REQUEST} creates`, () => multi(client, creates(from)))
  await measure(`multi of ${deletes.length} deletes whose last part fails`, () =>
    multi(client, [...deletes, { op: Op.check, request: { path: '/m', version: 7 } }], 1, Op.error),
  )
  await measure(`multi of ${deletes.length} deletes`, () => multi(client, deletes))
}

/** A failed multi has no error code in its reply header, so check the type of its first result. */
async function multi(client: BulkClient, ops: readonly MultiPart[], count = 1, firstType = ops[0]?.op as number): Promise<void> {
  const type = await client.request(Op.multi, (out) => writeMultiRequest(out, ops), count)
  if (type !== firstType) throw new Error(`the first result has the type ${type}, not ${firstType}`)
}

async function runListings({ port, adminPort, measure }: BenchmarkContext): Promise<void> {
  for (const word of WORDS) {
    await measure(word, () => {
      const socket = connect({ host: LOOPBACK_HOST, port }).resume()
      socket.write(word)
      return once(socket, 'close')
    })
  }
  const address = `http://${LOOPBACK_HOST}:${adminPort}/commands`
  for (const [, name = ''] of (await (await fetch(address)).text()).matchAll(/>(\w+)<\/a>/g)) {
    if (COMMANDS_LEFT_OUT.test(name)) continue
    await measure(`/commands/${name}`, async () => {
      const response = await fetch(`${address}/${name}`)
      await response.body?.pipeTo(new WritableStream())
      if (!response.ok) throw new Error(`status ${response.status}`)
    })
  }
}

/** Ends a session whose nodes each have two watches. */
async function runWatchedEnd({ port, ephemerals, parents, measure }: BenchmarkContext): Promise<void> {
  const owner = await BulkClient.open(port)
  const each = await BulkClient.open(port)
  const above = await BulkClient.open(port)
  const path = (index: number): string => `/apps/${index % parents}/n${index}`
  await create(owner, () => '/apps')
  await create(owner, (index) => `/apps/${index}`, parents)
  await measure(`create ephemerals below ${parents} parents`, () => create(owner, path, ephemerals, CreateMode.ephemeral))
  const renew: Write = (out, request) => {
    const from = request * PATHS_PER_REQUEST
    const count = Math.min(PATHS_PER_REQUEST, ephemerals - from)
    out.writeNumber(Number.MAX_SAFE_INTEGER)
    out.writeInt(count)
    for (let index = from; index < from + count; index++) out.writeString(path(index))
    out.writeInt(0)
    out.writeInt(0)
  }
  await measure('setWatches for all of them', () => each.request(Op.setWatches, renew, Math.ceil(ephemerals / PATHS_PER_REQUEST)))
  await above.request(Op.addWatch, (out) => {
    out.writeString('/apps')
    out.writeInt(AddWatchMode.persistentRecursive)
  })
  await measure(`end of the session, ${2 * ephemerals} events`, async () => {
    await owner.close()
    for (const client of [each, above]) await client.untilEvents(ephemerals)
  })
  for (const client of [each, above]) client.cut()
}

/** Very many sessions, each with a connection, an ephemeral node and a watch on the same node. */
async function runCrowd(stage: BenchmarkContext): Promise<void> {
  const { port, sessions, ephemerals, measure } = stage
  const writer = await BulkClient.open(port)
  let crowd: BulkClient[] = []
  await create(writer, () => '/crowd')
  await measure(`open ${sessions} sessions`, async () => {
    crowd = await gather(stage, '/crowd')
  })
  await runListings({ ...stage, measure: (name, operation) => measure(`${name} with all of them`, operation) })
  const owner = await BulkClient.open(port)
  await create(owner, member, ephemerals, CreateMode.ephemeral)
  await measure('end of a large session with all of them', () => owner.close())
  await measure('one event for all of them', async () => {
    await create(writer, () => '/news')
    for (const client of crowd) await client.untilEvents(1)
  })
  await measure('all of them leave', async () => {
    for (const client of crowd) client.cut()
    await until('their connections are closed', async () => (await connectionCount(port)) < OPENED_AT_ONCE)
  })
  await create(writer, () => '/silent')
  crowd = await gather(stage, '/silent', Math.max(SILENT_TIMEOUT_MS, OPENING_MS * sessions))
  await Promise.all(crowd.map((client) => client.request(Op.ping, () => {})))
  await measure('as many sessions expire together', async () => {
    await until(
      'their nodes are gone',
      async () => (await writer.request(Op.getAllChildrenNumber, (out) => out.writeString('/silent'))) === 0,
    )
  })
  await writer.close()
}

async function gather({ port, sessions }: BenchmarkContext, parent: string, timeoutMs?: number): Promise<BulkClient[]> {
  const crowd: BulkClient[] = []
  const join = async (index: number): Promise<void> => {
    const client = await BulkClient.open(port, timeoutMs)
    crowd.push(client)
    await create(client, () => `${parent}/${index}`, 1, CreateMode.ephemeral)
    if (timeoutMs === undefined)
      await client.request(
        Op.exists,
        read(() => '/news', true),
        1,
        ErrorCode.NO_NODE,
      )
  }
  for (let from = 0; from < sessions; from += OPENED_AT_ONCE)
    await Promise.all(Array.from({ length: Math.min(OPENED_AT_ONCE, sessions - from) }, (_, index) => join(from + index)))
  return crowd
}

async function connectionCount(port: number): Promise<number> {
  return Number(/^Connections: (\d+)$/m.exec(await fourLetterReply(port, 'srvr'))?.[1])
}

async function until(what: string, isTrue: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + 4 * SILENT_TIMEOUT_MS
  while (!(await isTrue())) {
    if (performance.now() > endMs) throw new Error(`timed out waiting until ${what}`)
    await sleep(100)
  }
}

type Write = (out: ByteWriter, index: number) => void

function create(
  client: BulkClient,
  path: (index: number) => string,
  count = 1,
  flags: CreateMode = CreateMode.persistent,
): Promise<number> {
  return client.request(
    Op.create,
    (out, index) => writeCreateRequest(out, { path: path(index), data: null, acl: OPEN_ACL, flags }),
    count,
  )
}

function read(path: (index: number) => string, isWatched: boolean): Write {
  return (out, index) => {
    out.writeString(path(index))
    out.writeBoolean(isWatched)
  }
}
