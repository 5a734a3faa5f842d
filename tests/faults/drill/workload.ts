// The tree of a site, and three programs with kazoo, Curator and our client. Each watches a setting, and creates numbered nodes under
// one lock. Their lines end with the time:
//
//   saw VALUE      the setting has changed
//   wrote NAME     the servers have acknowledged this node
//   held FROM-TO   the program had the lock in this period, and its session was still alive afterwards

import { expect } from 'vitest'
import { fetchCurator } from '../../compat/apache-release.ts'
import { SHORT_LIVED_JAVA_FLAGS } from '../../support/java-flags.ts'
import { pathOf, pem, type Site } from './site.ts'

export const KINDS = ['kazoo', 'curator', 'ours']
/** The loss of all voters may cost the writes of this period, which had not reached the archive. */
export const LOST_MS_MAX = 1000
const BATCH = 500

export class Workload {
  private readonly site: Site
  private readonly nodeCount: number
  private readonly nodeBytes: number

  constructor(site: Site, nodeCount: number, nodeBytes: number) {
    this.site = site
    this.nodeCount = nodeCount
    this.nodeBytes = nodeBytes
  }

  async start(): Promise<void> {
    await this.site.run("tskeeper shell create /app '' sasl:app:cdrwa")
    await using zk = await this.site.connect()
    for (const name of [...KINDS, 'lock', 'setting', 'data']) await zk.create(`/app/${name}`)
    for (const paths of this.batches()) {
      const transaction = zk.transaction()
      for (const path of paths) transaction.create(path, path.padEnd(this.nodeBytes))
      await transaction.commit()
    }
    startPrograms(this.site)
  }

  private *batches(): Generator<string[]> {
    for (let first = 0; first < this.nodeCount; first += BATCH)
      yield Array.from({ length: BATCH }, (_, index) => `/app/data/${first}${index === 0 ? '' : `/${index}`}`)
  }

  async expectWholeTree(): Promise<void> {
    await using zk = await this.site.connect()
    for (const paths of this.batches()) {
      const values = await Promise.all(paths.map((path) => zk.get(path)))
      expect(paths.filter((path, index) => values[index]?.text() !== path.padEnd(this.nodeBytes))).toEqual([])
    }
  }

  expectOneHolder(): void {
    const periods = KINDS.flatMap((kind) => {
      const lines = this.lines(kind, 'held')
      expect(lines.length, kind).toBeGreaterThan(0)
      return lines.map(({ word }) => ({ kind, fromMs: Number(word.split('-')[0]), toMs: Number(word.split('-')[1]) }))
    }).sort((one, other) => one.fromMs - other.fromMs)
    expect(
      periods.filter(({ fromMs }, index) => fromMs < (periods[index - 1]?.toMs ?? 0)),
      'second holders of the lock',
    ).toEqual([])
  }

  lines(kind: string, verb: string): { readonly word: string; readonly timeMs: number }[] {
    const found = this.site.programs.output(kind).matchAll(new RegExp(`^${verb} (\\S+) (\\d+)$`, 'gm'))
    return [...found].map(([, word = '', time]) => ({ word, timeMs: Number(time) }))
  }

  /** `CuratorCache` reports a change only if the version differs, and the next write may bring back the version that it has. */
  async allSeeRestored(): Promise<void> {
    await using zk = await this.site.connect()
    const value = (await zk.get('/app/setting')).text()
    for (const kind of KINDS)
      await this.site.programs.until(
        `${kind} sees the restored setting ${value}`,
        () => this.lines(kind, 'saw').at(-1)?.word === value,
      )
  }

  /** Changes the setting. Resolves when each program has seen that, and has written under the lock since. */
  async allWork(value: string): Promise<void> {
    await using zk = await this.site.connect()
    const sinceMs = Date.now()
    await zk.put('/app/setting', value)
    const works = (kind: string): boolean =>
      this.lines(kind, 'saw').at(-1)?.word === value && (this.lines(kind, 'wrote').at(-1)?.timeMs ?? 0) > sinceMs
    for (const kind of KINDS) await this.site.programs.until(`${kind} works with the setting ${value}`, () => works(kind))
  }

  /** The writes that were acknowledged in this period, and whether the ensemble has them. */
  async writesBetween(fromMs: number, toMs: number): Promise<{ readonly timeMs: number; readonly isKept: boolean }[]> {
    await using zk = await this.site.connect()
    const writes = KINDS.map(async (kind) => {
      const lines = this.lines(kind, 'wrote').filter(({ timeMs }) => timeMs >= fromMs && timeMs <= toMs)
      await zk.sync('/app')
      const names = new Set(await zk.children(`/app/${kind}`))
      return lines.map(({ word, timeMs }) => ({ timeMs, isKept: names.has(word) }))
    })
    return (await Promise.all(writes)).flat()
  }
}

function startPrograms({ programs, servers }: Site): void {
  const curator = fetchCurator()
  if ('problem' in curator) throw new Error(curator.problem)
  const tlsFlags = [
    'client.secure=true',
    'clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty',
    `ssl.keyStore.location=${pem('client')}`,
    `ssl.trustStore.location=${pem('authority')}`,
  ].map((flag) => `-Dzookeeper.${flag}`)
  const loginFlag = `-Djava.security.auth.login.config=${pathOf('logins.conf')}`
  const javaFlags = ['-Xmx256m', loginFlag, ...tlsFlags, ...SHORT_LIVED_JAVA_FLAGS, '-cp', curator.classPath]
  programs.start('curator', 'java', [...javaFlags, pathOf('CuratorProgram.java'), servers])
  // Debian's package python3-kazoo is for this interpreter.
  programs.start('kazoo', '/usr/bin/python3', [pathOf('kazoo_program.py'), servers, pem('authority'), pem('client')])
  programs.start('ours', process.execPath, [pathOf('our-program.mjs'), servers, pem('authority'), pem('client')])
}
