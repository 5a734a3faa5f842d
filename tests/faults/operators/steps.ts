// Carries out the operators' steps with single members. Steps with the same member follow each other, steps with different
// members overlap.

import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { delay } from '../suite.ts'
import type { DiskChange, DiskLedger } from './disk-ledger.ts'
import { type ForeignDisks, serveAlone } from './foreign-disks.ts'
import type { PlannedStep } from './plan.ts'
import type { Site, Tell } from './site.ts'

const CLEANUP = fileURLToPath(new URL('../../../bin/zkCleanup.sh', import.meta.url))
const KEPT_SNAPSHOTS = 3

export interface StepsParts {
  readonly site: Site
  readonly ledger: DiskLedger
  readonly foreign: ForeignDisks
  /** Receives a line when a step starts, and when its result differs from the plan. */
  readonly tell: Tell
}

interface DiskCopy {
  readonly id: number
  readonly folder: string
}

export class Steps {
  readonly #parts: StepsParts
  /** The last step of each member. */
  readonly #lastOf = new Map<number, Promise<void>>()
  readonly #copies: DiskCopy[] = []

  constructor(parts: StepsParts) {
    this.#parts = parts
  }

  /** Resolves at the end of the step. The caller checks whether the member serves again. */
  carryOut(step: PlannedStep): Promise<void> {
    const isAboutTwo = step.kind === 'swapped-disks' || step.kind === 'cloned-disk'
    const ids = isAboutTwo ? [step.id, step.other] : [step.id]
    const done = Promise.all(ids.map((id) => this.#lastOf.get(id) ?? Promise.resolve())).then(async () => {
      // A member that has left the ensemble is down.
      if (ids.every((id) => this.#parts.site.ensemble.isRunning(id))) await this.#act(step)
    })
    for (const id of ids) this.#lastOf.set(id, done)
    return done
  }

  async #act(step: PlannedStep): Promise<void> {
    const { site, ledger, foreign, tell } = this.#parts
    const { ensemble, links } = site
    const { kind, id, other, lastsMs, pick } = step
    switch (kind) {
      case 'restart':
        tell(`restart ${id}, away for ${lastsMs} ms`)
        await ensemble.stop(id)
        await this.#startAfter(id, lastsMs)
        break
      case 'kill':
        tell(`kill ${id}, away for ${lastsMs} ms`)
        await ensemble.kill(id)
        await this.#startAfter(id, lastsMs)
        break
      case 'pause':
        tell(`pause ${id} for ${lastsMs} ms`)
        ensemble.process(id).signal('SIGSTOP')
        await delay(lastsMs)
        ensemble.process(id).thaw()
        break
      case 'isolate':
      case 'part': {
        const others = kind === 'part' ? [other] : ensemble.ids.filter((each) => each !== id)
        const state = pick < 0.5 ? 'cut' : 'held'
        tell(`${state === 'cut' ? 'cut' : 'stall'} the links of ${id} with ${others.join(' ')} for ${lastsMs} ms`)
        for (const each of others) links.set(id, each, state)
        await delay(lastsMs)
        for (const each of others) links.set(id, each, 'whole')
        break
      }
      case 'purge':
        tell(`purge ${id}`)
        await promisify(execFile)(CLEANUP, ['-n', String(KEPT_SNAPSHOTS), join(ensemble.serverDirectory(id), 'zoo.cfg')])
        break
      case 'copy-disk':
        await this.#copy(id)
        break
      case 'empty-disk':
        await this.#replace(step, `empty disk for ${id}`, [{ id, source: null, worth: 'new' }])
        break
      case 'approved-disk':
        await this.#replace(step, `empty disk for ${id} with the file initialize`, [{ id, source: null, worth: 'nothing' }])
        break
      case 'older-disk': {
        const copies = this.#copies.filter((copy) => copy.id === id)
        const source = copies[Math.floor(pick * copies.length)]?.folder ?? (await this.#copy(id))
        if (source !== null) await this.#replace(step, `older copy of its disk for ${id}`, [{ id, source, worth: 'own' }])
        break
      }
      case 'foreign-disk': {
        const { folder, epoch } = foreign.choose(pick)
        await this.#replace(step, `disk of another installation (epoch ${epoch}) for ${id}`, [
          { id, source: folder, worth: 'new', origin: 'cluster' },
        ])
        break
      }
      case 'stray-disk': {
        const copy = await this.#copy(id)
        if (copy === null) break
        const source = await serveAlone(site.shelveForServer(copy), 'stray')
        // If the other members have stopped meanwhile, this one's own writes are a valid continuation, and the ensemble accepts
        // them.
        if (!ledger.hasGoneOnSince(copy)) {
          tell(`${id} keeps its disk: the others have not advanced since it was copied`)
          break
        }
        await this.#replace(step, `disk with which ${id} has run standalone in the meantime`, [{ id, source, worth: 'new' }])
        break
      }
      case 'cloned-disk': {
        const source = await this.#copy(other)
        if (source !== null) await this.#replace(step, `copy of the disk of ${other} for ${id}`, [{ id, source, worth: 'new' }])
        break
      }
      case 'swapped-disks':
        await this.#swap(step)
        break
    }
  }

  /** Null if there is nothing to copy, because the disk itself is new. */
  async #copy(id: number): Promise<string | null> {
    const { site, ledger, tell } = this.#parts
    if (!(await ledger.isFilled(id))) {
      tell(`the disk of ${id} is not copied: it is new`)
      return null
    }
    tell(`copy the disk of ${id}`)
    const folder = await site.copyDisk(id)
    if (folder === null) {
      tell(`the disk of ${id} is not copied: its history is being replaced`)
      return null
    }
    this.#copies.push({ id, folder })
    return folder
  }

  async #startAfter(id: number, awayMs: number): Promise<void> {
    await delay(awayMs)
    await this.#parts.site.ensemble.launch(id)
  }

  async #replace({ kind, id, lastsMs }: PlannedStep, text: string, changes: readonly DiskChange[]): Promise<void> {
    const { site, ledger, tell } = this.#parts
    tell(`kill ${id}, away for ${lastsMs} ms; ${text}`)
    await site.ensemble.kill(id)
    const isReplaced = await ledger.replace(changes)
    tell(`${id}: ${isReplaced ? text : 'keeps its disk, since it may hold the only copy of some writes'}`)
    if (isReplaced && kind === 'approved-disk') writeFileSync(join(site.dataDirectory(id), 'initialize'), '')
    await this.#startAfter(id, lastsMs)
  }

  async #swap({ id, other, lastsMs }: PlannedStep): Promise<void> {
    const { site, ledger, tell } = this.#parts
    if (!((await ledger.isFilled(id)) && (await ledger.isFilled(other)))) {
      tell(`the disks of ${id} and ${other} are not swapped: one is new`)
      return
    }
    tell(`kill ${id} and ${other}, away for ${lastsMs} ms; swap their disks`)
    await Promise.all([site.ensemble.kill(id), site.ensemble.kill(other)])
    const [own, others] = [id, other].map((each) => site.shelve(site.historyFolder(each)))
    const changes: readonly DiskChange[] = [
      { id, source: others ?? null, worth: 'own', origin: 'member' },
      { id: other, source: own ?? null, worth: 'own', origin: 'member' },
    ]
    const isReplaced = await ledger.replace(changes)
    tell(`${id} and ${other} ${isReplaced ? 'have swapped' : 'keep'} their disks`)
    await Promise.all([this.#startAfter(id, lastsMs), this.#startAfter(other, lastsMs)])
  }
}
