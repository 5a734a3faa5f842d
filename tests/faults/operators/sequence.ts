// Runs one ensemble under load. Its operators carry out the plan, and after each round no effect of their steps may remain.

import { renameSync } from 'node:fs'
import type { SeededRandom } from '@tskeeper/protocol/basics'
import { judgeHistory } from '../../support/ensemble-history.ts'
import { EnsembleLoad, LOAD_ROOT } from '../../support/ensemble-load.ts'
import { ConnectionClosedError } from '../../support/raw-connection.ts'
import type { RawStat } from '../../support/raw-records.ts'
import { fourLetterWord } from '../../support/server-process.ts'
import { delay, expect, FaultFound } from '../suite.ts'
import { DiskLedger } from './disk-ledger.ts'
import type { ForeignDisks } from './foreign-disks.ts'
import type { OperatorsPlan, PlannedRestore, PlannedRound } from './plan.ts'
import { type KnownBackup, RestoredHistory } from './restored-history.ts'
import { RESTORED, Site, type Tell } from './site.ts'
import { Steps } from './steps.ts'

const WRITERS = 4
const PAUSE_MS = 40
const SESSION_TIMEOUT_MS = 10_000
/** All members recover in the end, but on a busy machine that may take long. */
const PATIENCE_MS = 150_000
/** The report mentions members that take longer than this to serve again. */
const SLOW_MS = 8000
const ATTEMPTS = 5
/** The time before a member that did not accept a backup gets it again. */
const RETRY_MS = 1000
/** The text of `srvr` for a server with the disk of another installation, whose epochs the ensemble has not reached. */
const OUTSIDE = /waits for an operator: its data are of another history/
/** The message of the elected member if half of the members have diverged logs or another cluster's data. */
const UNDECIDED = /a majority for one of two histories/
/** The message of a member that has given way to another history. One other member alone cannot elect a leader. */
const OUTVOTED = /does not belong to the ensemble/
/** The message of a member that has another cluster ID than a voter. */
const FOREIGN = /This server keeps its data/
/** Members that are starting may decide the case themselves. They have this time, which is more than initLimit. */
const UNDECIDED_MS = 12_000

export interface SequenceFigures {
  readonly steps: number
  readonly acknowledged: number
  readonly readsChecked: number
  readonly restores: number
  readonly longestGapMs: number
}

/** Resolves if no write is lost and all trees are equal. Otherwise rejects with the steps, and keeps all logs and disks. */
export async function runSequence(
  plan: OperatorsPlan,
  foreign: ForeignDisks,
  random: SeededRandom,
  progress: (line: string) => void,
): Promise<SequenceFigures> {
  const startedMs = performance.now()
  const story: string[] = []
  const tell = (text: string): void => {
    const line = `${((performance.now() - startedMs) / 1000).toFixed(1).padStart(6)} s  ${text}`
    story.push(line)
    progress(line)
  }
  await using sequence = await Sequence.start(plan, foreign, random, tell)
  try {
    for (const round of plan.rounds) await sequence.round(round)
    return sequence.figures()
  } catch (error) {
    const kept = await sequence.keepFiles()
    const reason =
      error instanceof FaultFound ? error.message : error instanceof Error ? (error.stack ?? error.message) : String(error)
    throw new FaultFound(`${reason}\n${story.join('\n')}\nlogs and disks: ${kept}`)
  }
}

class Sequence implements AsyncDisposable {
  readonly #site: Site
  readonly #load: EnsembleLoad
  readonly #history: RestoredHistory
  readonly #ledger: DiskLedger
  readonly #steps: Steps
  readonly #tell: Tell
  readonly #backups: KnownBackup[] = []
  readonly #restored = new Set<KnownBackup>()
  /** Members whose wrong disks were removed since all members last served. */
  readonly #emptied = new Set<number>()
  #stepCount = 0
  #markerCount = 0
  #readsChecked = 0

  private constructor(site: Site, load: EnsembleLoad, foreign: ForeignDisks, tell: Tell) {
    this.#site = site
    this.#load = load
    this.#tell = tell
    this.#history = new RestoredHistory(load.history)
    this.#ledger = new DiskLedger(site, () => this.#history.acknowledgedZxid)
    this.#steps = new Steps({ site, ledger: this.#ledger, foreign, tell })
  }

  static async start(plan: OperatorsPlan, foreign: ForeignDisks, random: SeededRandom, tell: Tell): Promise<Sequence> {
    const site = await Site.start(plan, tell)
    try {
      const load = await EnsembleLoad.start({
        ports: site.clientPorts,
        writers: WRITERS,
        sessionTimeoutMs: SESSION_TIMEOUT_MS,
        pauseMs: PAUSE_MS,
        random: () => random.next(),
        // The suite ensemble-storm tests the guarantees of sync.
        isSyncWeak: () => true,
      })
      return new Sequence(site, load, foreign, tell)
    } catch (error) {
      await site[Symbol.asyncDispose]()
      throw error
    }
  }

  async round({ takesBackup, restore, change, apacheId, steps }: PlannedRound): Promise<void> {
    if (takesBackup) await this.#calmly(() => this.#backUp())
    const marker = restore === null ? '' : await this.#mark()
    this.#load.writeNothing(false)
    if (apacheId !== null) await this.#swapServer(apacheId, 'apache')
    const ending: Promise<void>[] = []
    const restoring = restore === null ? null : this.#restore(restore, marker)
    if (change !== null) ending.push(this.#site.members.change(change))
    for (const step of steps) {
      this.#stepCount++
      const done = this.#steps.carryOut(step)
      ending.push(done)
      // With one of Apache's servers, each step waits until the preceding one is over and all members serve.
      if (apacheId !== null) {
        await done
        await this.#heal()
      } else await delay(step.pauseMs)
    }
    await Promise.all(ending)
    const restored = await restoring
    await this.#heal()
    await this.#site.members.closeChange()
    if (apacheId !== null) await this.#swapServer(apacheId, 'ours')
    await this.#load.untilMore(3, PATIENCE_MS)
    await this.#load.pauseWriting()
    if (restored !== undefined && restored !== null) await this.#calmly(restored)
    await this.#calmly(() => this.#compare())
  }

  async #swapServer(id: number, target: 'ours' | 'apache'): Promise<void> {
    const { ensemble } = this.#site
    this.#tell(`${id} becomes a server of ${target === 'apache' ? "Apache's" : 'this project'}`)
    await ensemble.stop(id)
    await ensemble.launch(id, target)
    await this.#heal()
  }

  // --- backups ---------------------------------------------------------------------------------

  /** No client writes, so the content of the backup is known. */
  async #backUp(): Promise<void> {
    await this.#load.pauseWriting()
    const leader = await this.#site.ensemble.whenServing(undefined, PATIENCE_MS)
    const client = await this.#site.ensemble.connect(leader)
    await client.sync('/')
    await client.close()
    this.#backups.push(this.#history.backUp(await this.#site.backUp(leader)))
    this.#tell(`backup ${this.#backups.length} from ${leader}`)
  }

  /** A node that no backup has. If it is missing, the restore has happened. */
  async #mark(): Promise<string> {
    let path = ''
    await this.#calmly(async () => {
      path = `/before-restore-${++this.#markerCount}`
      const client = await this.#site.ensemble.connect(this.#site.members.ids[0] ?? 1)
      await client.create(path, '')
      await client.close()
    })
    return path
  }

  /**
   * The members restore the backup one after the other, while clients write. Resolves with a function for the end of the round,
   * which finds out whether the ensemble has the data of the backup or the old ones.
   */
  async #restore({ through, isByCommand, pick }: PlannedRestore, marker: string): Promise<() => Promise<void>> {
    const number = Math.floor(pick * this.#backups.length)
    const backup = this.#backups[number]
    expect(backup !== undefined, 'there is no backup to restore')
    const { members } = this.#site
    const [first = 1, ...others] = through.filter((id) => members.ids.includes(id))
    let isConfirmed = false
    const attempt = (id: number): Promise<string> => {
      // A script restores one backup on member after member. A member that restores it again later reports that.
      const isAnew = id === first && this.#restored.has(backup)
      return isByCommand ? this.#site.restoreByCommand(id, backup.bytes) : this.#site.restore(id, backup.bytes, isAnew)
    }
    for (const id of [first, ...others]) {
      this.#tell(`restore backup ${number + 1} through ${id}`)
      for (let count = 0; count < ATTEMPTS; count++) {
        const answer = await attempt(id)
        this.#tell(`restore through ${id}: ${answer}`)
        if (answer === RESTORED) {
          isConfirmed = true
          break
        }
        await delay(RETRY_MS)
      }
    }
    return async () => {
      const isRestored = (await this.#statOf(marker)) === null
      this.#tell(`the ensemble has the data ${isRestored ? `of backup ${number + 1}` : 'from before the restore'}`)
      expect(isRestored || !isConfirmed, 'the restore succeeded, but the old data came back')
      if (!isRestored) return
      this.#restored.add(backup)
      const { restoredAt } = this.#history
      expect(this.#site.restoredZxid() > restoredAt, `the restored data is in no snapshot after 0x${restoredAt.toString(16)}`)
      // Only the tree tells which attempt counts. One without an answer may have succeeded, and one that failed leaves its snapshot.
      const zxid = Number((await this.#statOf('/zookeeper/config'))?.pzxid)
      expect(zxid > restoredAt, `the tree has no mark of a restore after 0x${restoredAt.toString(16)}`)
      this.#history.restored(backup, zxid)
    }
  }

  async #statOf(path: string): Promise<RawStat | null> {
    const client = await this.#site.ensemble.connect(this.#site.members.ids[0] ?? 1)
    await client.sync('/')
    const stat = await client.exists(path)
    await client.close()
    return stat
  }

  // --- the end of a round ----------------------------------------------------------------------

  /** After all steps: within the time limit all members must serve. */
  async #heal(): Promise<void> {
    const { ensemble, members } = this.#site
    const startedMs = performance.now()
    await ensemble.eventually(
      'all serve again',
      async () => {
        const isLasting = performance.now() - startedMs > UNDECIDED_MS
        for (const id of members.ids) await this.#lookAfter(id, isLasting)
        if (!(await members.settle())) return null
        // A member that has left stays down.
        for (const id of ensemble.ids) if (!members.ids.includes(id)) await ensemble.stop(id)
        const modes = await Promise.all(members.ids.map((id) => ensemble.mode(id)))
        // A leader that was paused may not know the new leader yet.
        return !modes.includes(null) && modes.filter((mode) => mode === 'leader').length === 1 ? true : null
      },
      PATIENCE_MS,
    )
    this.#emptied.clear()
    const tookMs = performance.now() - startedMs
    if (tookMs > SLOW_MS) this.#tell(`all serve again after ${Math.round(tookMs)} ms`)
  }

  /** A member that was paused may notice only now that it has lost its leader. Then it closes the operators' connection, too. */
  async #calmly(look: () => Promise<void>): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await look()
        return
      } catch (error) {
        if (!(error instanceof ConnectionClosedError) || attempt === ATTEMPTS) throw error
      }
      await this.#heal()
    }
  }

  async #lookAfter(id: number, isLasting: boolean): Promise<void> {
    const { ensemble } = this.#site
    const server = ensemble.process(id)
    if (server.exitStatus !== null) {
      const isApache = ensemble.targets.get(id) === 'apache'
      expect(isApache, `server ${id} exited unexpectedly (code ${server.exitStatus.code}):\n${server.logTail()}`)
      this.#tell(`${id} (Apache) exited unexpectedly and is restarted`)
      await ensemble.launch(id)
      return
    }
    const answer = await fourLetterWord(ensemble.portsOf(id).client, 'srvr', 5000).catch(() => '')
    const mayBePair = this.#site.members.possibleIds.some((ids) => ids.length === 2)
    if (isLasting && (UNDECIDED.test(answer) || (mayBePair && OUTVOTED.test(answer)))) await this.#decide()
    else if (isLasting && FOREIGN.test(answer) && (await this.#ledger.isStranded(id)))
      await this.#moveAway(id, "has another cluster's disk")
    if (!OUTSIDE.test(answer)) return
    expect(
      !(await this.#ledger.isFilled(id)),
      `server ${id} does not join, although its disk belongs to this ensemble: ${answer}\n${server.logTail()}`,
    )
    await this.#moveAway(id, 'does not join because its data has another lineage')
  }

  /** There are two histories without a majority for either. The operators know the origin of each disk. */
  async #decide(): Promise<void> {
    for (const id of this.#site.members.ids) {
      if (this.#emptied.has(id) || (await this.#ledger.isFilled(id))) continue
      await this.#moveAway(id, 'has a different lineage than another member, and neither has a majority')
      return
    }
  }

  async #moveAway(id: number, reason: string): Promise<void> {
    const { ensemble } = this.#site
    await ensemble.stop(id)
    const isReplaced = await this.#ledger.replace([{ id, source: null, worth: 'new' }])
    this.#emptied.add(id)
    this.#tell(
      `${id} ${reason}: its disk ${isReplaced ? 'is moved away' : 'is kept, because it may hold the only copy of some writes'}`,
    )
    await ensemble.launch(id)
  }

  /** All members serve and no client writes. */
  async #compare(): Promise<void> {
    const { ensemble } = this.#site
    const nodes = await ensemble.checkTrees()
    const verdict = judgeHistory(this.#history.current(), LOAD_ROOT, await ensemble.tree(this.#site.members.ids[0] ?? 1))
    this.#readsChecked += verdict.readsChecked
    expect(verdict.violations.length === 0, `${verdict.lost} acknowledged writes are lost\n${verdict.violations.join('\n')}`)
    this.#tell(`all is well: ${verdict.acknowledged} acknowledged writes, ${nodes} nodes in each tree`)
  }

  figures(): SequenceFigures {
    const { acknowledgedWrites, longestGapMs } = this.#load.history
    return {
      steps: this.#stepCount,
      acknowledged: acknowledgedWrites,
      readsChecked: this.#readsChecked,
      restores: this.#restored.size,
      longestGapMs,
    }
  }

  /** Stops the servers and moves all their files to a place where they stay. */
  async keepFiles(): Promise<string> {
    const { ensemble } = this.#site
    for (const id of ensemble.runningIds) ensemble.process(id).thaw()
    await Promise.all(ensemble.ids.map((id) => ensemble.kill(id)))
    const kept = `${ensemble.directory}-kept`
    renameSync(ensemble.directory, kept)
    return kept
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const stopping = this.#load.stop()
    await this.#site[Symbol.asyncDispose]()
    await stopping
  }
}
