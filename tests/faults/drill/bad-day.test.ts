// One site with everything on: the security checklist, an archive, purging, a large tree, many sessions, and default timeouts. It is
// upgraded from the last release, goes through the failures of events.ts in the order that TSKEEPER_SEED gives, and is rolled back.
// TSKEEPER_NODES and TSKEEPER_SESSIONS set its size, and the pattern in TSKEEPER_EVENTS selects failures.

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { programOf } from '@tskeeper/harness/server-setup'
import { SeededRandom } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { shuffled } from '../../../packages/client/src/hosts/shuffled.ts'
import { Programs } from '../../compat/applications/programs.ts'
import { previousCheckout } from '../../compat/upgrade/previous-release.ts'
import { PROGRAM } from '../../support/installation.ts'
import { TEST_THREADS } from '../../support/io-threads.ts'
import { type Day, type Event, MISHAPS, rollBack, SHORT_JOB_MS, setSyncTime, upgrade } from './events.ts'
import { Mailers } from './mailers.ts'
import { expectOnlyRetainedFiles, measure, type Usage } from './resources.ts'
import { explainLoss } from './session-trace.mjs'
import { pathOf, pem, Site } from './site.ts'
import { KINDS, LOST_MS_MAX, Workload } from './workload.ts'

const SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const NODE_COUNT = Number(process.env['TSKEEPER_NODES'] ?? 300_000)
const SESSION_COUNT = Number(process.env['TSKEEPER_SESSIONS'] ?? 2000)
const SELECTED = new RegExp(process.env['TSKEEPER_EVENTS'] ?? '')
const CROWDS = ['crowd-1', 'crowd-2', 'crowd-3', 'crowd-4']
const EXPLAINED_SESSIONS_MAX = 5
const NODE_BYTES = 100
const PULSE_CLIENTS = 9
const PULSE_MS = 100
const RETAIN_MS = 180_000
const PURGE_MS = 15_000
/** Each round replaces a quarter of the sessions. */
const CHURN_ROUNDS = 4
/** For all members together. */
const CHURN_GROWTH_MB_MAX = 5
/** Each of four members may reserve one more block for its tree, and fills its buffers of recent changes. */
const BUFFERS_GROWTH_MB_MAX = 4 * 60

/** A day's snapshots and purges must fit into the run. */
const PURGING = { snapCount: 20_000, 'autopurge.purgeInterval': `${PURGE_MS / 1000}s` }
const CHECKLIST = {
  maxClientCnxns: 2 * SESSION_COUNT + 100,
  ioThreads: TEST_THREADS,
  'acl.inherit': '/app',
  'audit.enable': true,
  'jvm.pause.monitor': true,
  'admin.forceHttps': true,
  'client.certReload': true,
  sslQuorumReloadCertFiles: true,
  // The members log in with the JAAS file, which the previous release reads, too.
  'quorum.auth.password': null,
  'quorum.auth.enableSasl': true,
  'quorum.auth.learnerRequireSasl': true,
  'quorum.auth.serverRequireSasl': true,
}

async function openSite(programs: Programs, program: string): Promise<Day> {
  const site = await Site.plan(programs, { voters: { ...PURGING, 'history.retain': `${RETAIN_MS / 1000}s` }, archive: PURGING })
  const library = join(programs.directory, 'timed-sync.so')
  execFileSync('cc', ['-std=c23', '-shared', '-fPIC', '-o', library, pathOf('../links/timed-sync.c')])
  const meter = `--require ${JSON.stringify(pathOf('memory-meter.cjs'))}`
  site.serverVariables = { LD_PRELOAD: library, SYNC_MS_FILE: setSyncTime(site), NODE_OPTIONS: meter }
  site.program = program
  await site.createEnsemble(CHECKLIST)
  const work = new Workload(site, NODE_COUNT, NODE_BYTES)
  const mailers = new Mailers(site)
  await work.start()
  const crowd = [pathOf('crowd-program.mjs'), site.servers, `${SESSION_COUNT / CROWDS.length}`, pem('authority'), pem('client')]
  for (const name of CROWDS) programs.start(name, process.execPath, crowd)
  await mailers.deploy(SHORT_JOB_MS)
  return { site, work, mailers, random: new SeededRandom(SEED), lossMs: null }
}

async function allWork({ site, work, mailers }: Day, order = 'calm'): Promise<void> {
  const value = `${order}-${Date.now()}`
  await Promise.all([work.allWork(value), mailers.allWork()])
  await site.programs.until(`all sessions see ${value}`, () =>
    CROWDS.every((name) => work.lines(name, 'saw').at(-1)?.word === value),
  )
}

/** The longest time that a write takes during `action`, with its retries. Several clients write, so that each member has some. */
async function longestWriteMs(site: Site, action: () => Promise<void>): Promise<number> {
  const clients = await Promise.all(Array.from({ length: PULSE_CLIENTS }, () => site.connect({ renewSession: true })))
  let longestMs = 0
  let isOver = false
  const pulse = async (zk: ZooKeeper): Promise<void> => {
    const write = () =>
      zk.set('/app', '').catch((error) => (isZooKeeperError(error) ? sleep(PULSE_MS, null) : Promise.reject(error)))
    for (; !isOver; await sleep(PULSE_MS)) {
      const startMs = Date.now()
      while ((await write()) === null && !isOver);
      longestMs = Math.max(longestMs, Date.now() - startMs)
    }
  }
  const pulses = clients.map(pulse)
  try {
    await action()
  } finally {
    isOver = true
    await Promise.all([...pulses, ...clients.map((zk) => zk.close())])
  }
  return longestMs
}

function explain({ programs, members }: Site, session: string): string {
  const logs = Object.fromEntries([...members.keys()].map((id) => [`server-${id}`, programs.output(`server-${id}`)]))
  return explainLoss(session, readFileSync(join(programs.directory, `${session}.trace`), 'utf8'), logs)
}

/** Runs an event, checks the promises, and prints the figures. */
async function survive(day: Day, name: string, event: Event): Promise<Usage> {
  const { site, work } = day
  const startMs = Date.now()
  const writeMs = await longestWriteMs(site, async () => {
    await event(day)
    await allWork(day)
  })
  const since = (kind: string, verb: string) => work.lines(kind, verb).filter(({ timeMs }) => timeMs >= startMs)
  const crowdSaid = (verb: string) => CROWDS.flatMap((crowd) => since(crowd, verb))
  const turns = KINDS.flatMap((kind) =>
    since(kind, 'wrote').map(({ timeMs }, index, all) => timeMs - (all[index - 1]?.timeMs ?? startMs)),
  )
  const lossMs = day.lossMs ?? 0

  const lost = (await work.writesBetween(0, Date.now())).filter(({ isKept }) => !isKept)
  expect
    .soft(
      lost.filter(({ timeMs }) => Math.abs(timeMs - lossMs) > LOST_MS_MAX),
      `${name}: lost nodes`,
    )
    .toEqual([])
  expect.soft(crowdSaid('lost'), `${name}: lost values`).toEqual([])
  const expired = crowdSaid('expired')
  const reports = expired.slice(0, EXPLAINED_SESSIONS_MAX).map(({ word }) => explain(site, word))
  expect.soft(expired.length, [`${name}: expired sessions`, ...reports].join('\n')).toBe(lossMs >= startMs ? SESSION_COUNT : 0)
  work.expectOneHolder()
  await Promise.all([site.expectNoAlarm(name, '--security'), site.expectClosed()])
  await expect.soft(site.run('TSKEEPER_AUTH= tskeeper backup stranger.snap')).rejects.toThrow(/permission|authenticat/)
  expectOnlyRetainedFiles(site, RETAIN_MS + 2 * PURGE_MS)

  const usage = await measure(site)
  const figures = { seconds: (Date.now() - startMs) / 1000, writeMs, lockMs: Math.max(...turns), lost: lost.length, ...usage }
  console.log(
    `${name}: ${Object.entries(figures)
      .map(([key, value]) => `${key} ${Math.round(value)}`)
      .join(', ')}`,
  )
  return usage
}

async function churn(day: Day): Promise<void> {
  for (let round = 0; round < CHURN_ROUNDS; round++) {
    await allWork(day, 'churn')
    await allWork(day, 'busy')
  }
}

test(`a site survives a bad day, with the seed ${SEED}`, async () => {
  const previous = programOf(previousCheckout())
  await using programs = new Programs('SIGKILL')
  const day = await openSite(programs, previous)
  await allWork(day)
  await survive(day, 'the upgrade', () => upgrade(day, PROGRAM))
  const first = await survive(day, 'a new archive', () => day.site.addArchive())
  const expectLevel = (name: string, usage: Usage): void => {
    expect.soft(usage.descriptors, `${name}: descriptors`).toBeLessThan(first.descriptors + 20)
    expect.soft(usage.heapMB, `${name}: heap`).toBeLessThan(1.5 * first.heapMB)
    expect.soft(usage.buffersMB, `${name}: buffers`).toBeLessThan(first.buffersMB + BUFFERS_GROWTH_MB_MAX)
    expect.soft(usage.residentMB, `${name}: resident memory`).toBeLessThan(2 * first.residentMB)
  }
  for (const [name, event] of shuffled(Object.entries(MISHAPS), day.random))
    if (SELECTED.test(name)) expectLevel(name, await survive(day, name, event))

  // Most failures restart a member, which would hide a leak.
  const warm = await survive(day, 'new sessions', churn)
  const last = await survive(day, 'new sessions again', churn)
  expectLevel('new sessions', last)
  expect.soft(last.heapMB - warm.heapMB, 'growth of the heaps').toBeLessThan(CHURN_GROWTH_MB_MAX)

  await survive(day, 'the rollback', () => rollBack(day, previous))
  await day.work.expectWholeTree()
})
