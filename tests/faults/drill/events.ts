// The events of a bad day, each with the steps that the manual gives for it.

import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'node:tls'
import type { SeededRandom } from '@tskeeper/protocol/basics'
import { expect } from 'vitest'
import { shuffled } from '../../../packages/client/src/hosts/shuffled.ts'
import type { Mailers } from './mailers.ts'
import { ARCHIVE, pem, type Site, TLS, VOTERS } from './site.ts'
import type { Workload } from './workload.ts'

export const SHORT_JOB_MS = 300
/** Longer than the service waits at a shutdown. */
const LONG_JOB_MS = 25_000
const LOAD_MS = 5000
const SLOW_SYNC_MS = 600
const SLOW_PERIOD_MS = 30_000

export interface Day {
  readonly site: Site
  readonly work: Workload
  readonly mailers: Mailers
  readonly random: SeededRandom
  /** When all voters were lost. */
  lossMs: number | null
}

export type Event = (day: Day) => Promise<void>

export const MISHAPS: Readonly<Record<string, Event>> = {
  async 'new certificates'({ site }) {
    const renewed = readFileSync(pem('renewed'))
    site.install('server.pem', renewed)
    const { fingerprint256 } = new X509Certificate(renewed)
    for (const [client = 0, , election = 0, admin = 0] of VOTERS.map((id) => site.portsOf(id)))
      for (const port of [client, election, admin])
        await site.programs.until(
          `port ${port} has the new certificate`,
          async () => (await fingerprintAt(port)) === fingerprint256,
        )
  },

  async 'a killed leader under load'({ site, work }) {
    const leader = await site.leader()
    await work.allWork('busy')
    await sleep(LOAD_MS)
    await site.stop(leader, 'SIGKILL')
    await sleep(LOAD_MS)
    await expectAbsent(site, leader)
    site.serve(leader)
    await site.untilInSync()
  },

  async 'slow disks'({ site }) {
    const leader = await site.leader()
    setSyncTime(site, SLOW_SYNC_MS)
    await sleep(SLOW_PERIOD_MS)
    expect
      .soft(await site.problems())
      .toEqual([...VOTERS, ARCHIVE].map((id) => expect.stringContaining(`Server ${id} syncs its log slowly`)))
    setSyncTime(site)
    expect(await site.leader()).toBe(leader)
  },

  async 'a replaced member'({ site, random }) {
    const [lost = 0, other = 0] = shuffled(VOTERS, random)
    await site.lose([lost])
    await expectAbsent(site, lost)
    await site.addMember(lost, `tskeeper member replace ${lost} ${site.addressOf(lost)} --config ${site.folderOf(other)}/zoo.cfg`)
  },

  async 'deleteall and revert'({ site, work }) {
    const moment = new Date().toISOString()
    await site.run('tskeeper shell deleteall /app/data')
    expect(await site.run('tskeeper why /app/data')).toContain('/app/data was deleted')
    expect(await site.run(`set -o pipefail; tskeeper revert /app/data --to ${moment} --yes | tail`)).toContain('Reverted')
    await work.expectWholeTree()
  },

  async 'a deploy with long jobs'({ mailers }) {
    const sinceMs = Date.now()
    for (const workMs of [LONG_JOB_MS, LONG_JOB_MS, SHORT_JOB_MS]) await mailers.deploy(workMs)
    const begun = () => mailers.logged('sending').filter(({ time }) => time > sinceMs)
    await mailers.untilSent(begun().map(({ id }) => id))
    expect(
      begun().some(({ attempt = 0 }) => attempt > 1),
      'a job was interrupted',
    ).toBe(true)
  },

  async 'the loss of all voters'(day) {
    const { site, work } = day
    const losing = site.lose(VOTERS)
    day.lossMs = Date.now()
    await losing
    const problems = (await site.problems()).join('\n')
    for (const id of VOTERS) expect.soft(problems).toContain(`127.0.0.1:${site.portsOf(id)[0]}`)
    await site.replaceEnsemble()
    await site.restore()
    await work.allSeeRestored()
    await site.run('tskeeper verify /var/lib/tskeeper')
    await site.renewArchive()
    await work.expectWholeTree()
  },
}

export async function upgrade({ site, random }: Day, program: string): Promise<void> {
  site.program = program
  await site.expectNoAlarm('before the upgrade', `--config ${site.folderOf(1)}/zoo.cfg`)
  await site.run('tskeeper backup before-upgrade.snap')
  await restartInTurn(site, shuffled(VOTERS, random))
}

export async function rollBack({ site }: Day, program: string): Promise<void> {
  const leader = await site.leader()
  site.program = program
  for (const id of site.members.keys()) site.configure(id, { awaitRestore: null })
  await restartInTurn(site, [ARCHIVE, ...VOTERS.filter((id) => id !== leader), leader])
}

/** Returns the file from which `timed-sync.c` reads the time. */
export function setSyncTime(site: Site, syncMs = 1): string {
  return site.install('sync-ms', `${syncMs} 0`)
}

async function restartInTurn(site: Site, ids: readonly number[]): Promise<void> {
  for (const id of ids) {
    await site.stop(id, 'SIGTERM')
    site.serve(id)
    await site.untilInSync()
  }
}

async function expectAbsent(site: Site, id: number): Promise<void> {
  expect.soft(await site.problems()).toContainEqual(expect.stringMatching(`^Server ${id} .* serves no clients`))
}

async function fingerprintAt(port: number): Promise<string> {
  const socket = connect({ host: '127.0.0.1', port, ca: TLS.ca, cert: TLS.certificate, key: TLS.key })
  try {
    await once(socket, 'secureConnect')
    return socket.getPeerCertificate().fingerprint256
  } finally {
    socket.destroy()
  }
}
