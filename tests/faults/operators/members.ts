// Tracks the membership of an ensemble that is reconfigured during faults. The reply to a reconfiguration can be lost, so the
// tracker asks the ensemble afterwards. The answer must be either the requested configuration or the old one.

import { reconfigure } from '../../compat/suites/reconfig-request.ts'
import type { MemberPorts, ProcessEnsemble } from '../../support/process-ensemble.ts'
import { freePort, releasePort } from '../../support/server-process.ts'
import { expect } from '../suite.ts'
import type { PlannedChange } from './plan.ts'

const ANSWER_LIMIT_MS = 20_000

interface Membership {
  readonly ids: readonly number[]
  /** The new address of the member that moves; null for none. */
  readonly moved: { readonly id: number; readonly ports: MemberPorts } | null
}

export interface MembersParts {
  readonly ensemble: ProcessEnsemble
  /** The addresses for clients, which change with the members. */
  readonly clientPorts: number[]
  /** A member that has left gets an empty disk. */
  readonly emptyDisk: (id: number) => void
  readonly tell: (text: string) => void
}

export class Members {
  readonly #parts: MembersParts
  #ids: readonly number[]
  /** The requested configuration, until its outcome is known. */
  #asked: Membership | null = null

  constructor(parts: MembersParts) {
    this.#parts = parts
    this.#ids = parts.ensemble.ids
  }

  get ids(): readonly number[] {
    return this.#ids
  }

  /** All members that may be voters at this moment. */
  get possibleIds(): readonly (readonly number[])[] {
    return this.#asked === null ? [this.#ids] : [this.#ids, this.#asked.ids]
  }

  /** Requests the change and waits for the answer. */
  async change({ kind, id, isEmptied }: PlannedChange): Promise<void> {
    const { ensemble, emptyDisk, tell } = this.#parts
    const absent = ensemble.ids.find((each) => !this.#ids.includes(each))
    if (kind === 'move') {
      if (this.#ids.includes(id)) await this.#move(id)
    } else if (absent === undefined) {
      tell(`remove ${id} from the ensemble`)
      this.#asked = { ids: this.#ids.filter((each) => each !== id), moved: null }
      await this.#ask({ leaving: String(id) })
    } else {
      tell(`add ${absent} again, with ${isEmptied ? 'an empty disk' : 'the disk that it had'}`)
      this.#asked = { ids: [...this.#ids, absent].toSorted((a, b) => a - b), moved: null }
      if (isEmptied) emptyDisk(absent)
      ensemble.renewConfig(absent)
      await ensemble.launch(absent)
      await this.#ask({ joining: `server.${absent}=${ensemble.memberText(absent)}` })
    }
  }

  async #move(id: number): Promise<void> {
    const { tell } = this.#parts
    const ports = { quorum: await freePort(), election: await freePort(), client: await freePort() }
    tell(`move ${id} to the ports ${Object.values(ports).join(' ')}`)
    this.#asked = { ids: this.#ids, moved: { id, ports } }
    await this.#ask({ joining: `server.${id}=${lineOf(ports)}` })
  }

  async #ask(change: { readonly joining?: string; readonly leaving?: string }): Promise<void> {
    const { ensemble, tell } = this.#parts
    const changed = this.#asked?.moved?.id
    for (const id of this.#ids.filter((each) => each !== changed)) {
      if ((await ensemble.mode(id)) === null) continue
      const answer = await this.#tryThrough(id, change)
      tell(`${id} answers to the reconfiguration: ${answer}`)
      return
    }
    tell('no member is serving, so the reconfiguration cannot be requested')
  }

  async #tryThrough(id: number, change: { readonly joining?: string; readonly leaving?: string }): Promise<string> {
    try {
      const client = await this.#parts.ensemble.connect(id)
      const timer = setTimeout(() => client.destroy(), ANSWER_LIMIT_MS)
      try {
        await reconfigure(client, change)
        return 'done'
      } finally {
        clearTimeout(timer)
        client.destroy()
      }
    } catch (error) {
      return error instanceof Error ? error.message : String(error)
    }
  }

  /** Asks the ensemble for its members. Returns false if no member could answer. */
  async settle(): Promise<boolean> {
    const text = await this.#configuration()
    if (text === null) return false
    const told = [...text.matchAll(/^server\.(\d+)=/gm)].map(([, id]) => Number(id)).toSorted((a, b) => a - b)
    const asked = this.#asked
    const isAsFor = (ids: readonly number[]): boolean => ids.join() === told.join()
    expect(this.possibleIds.some(isAsFor), `the members are ${told.join(' ')} instead of ${this.#ids.join(' ')}: ${text}`)
    if (asked?.moved != null && text.includes(`:${asked.moved.ports.quorum}:`)) this.#hasMoved(asked.moved.id, asked.moved.ports)
    if (!isAsFor(this.#ids)) this.#parts.tell(`the members are ${told.join(' ')}`)
    this.#ids = told
    return true
  }

  /** All faults have ended, so no effect of an earlier change can follow. */
  async closeChange(): Promise<void> {
    await this.settle()
    this.#asked = null
  }

  #hasMoved(id: number, ports: MemberPorts): void {
    const { ensemble, clientPorts } = this.#parts
    const before = ensemble.portsOf(id)
    if (before === ports) return
    ensemble.ports.set(id, ports)
    clientPorts.splice(clientPorts.indexOf(before.client), 1, ports.client)
    for (const port of Object.values(before)) releasePort(port)
  }

  /** Null while no permanent member serves. */
  async #configuration(): Promise<string | null> {
    const { ensemble } = this.#parts
    for (const id of this.#ids) {
      if (this.#asked?.moved?.id === id || (this.#asked !== null && !this.#asked.ids.includes(id))) continue
      if ((await ensemble.mode(id)) === null) continue
      try {
        const client = await ensemble.connect(id)
        await client.sync('/')
        const text = await client.getText('/zookeeper/config')
        client.destroy()
        return text
      } catch {
        // The server stopped serving just now.
      }
    }
    return null
  }
}

function lineOf({ quorum, election, client }: MemberPorts): string {
  return `127.0.0.1:${quorum}:${election}:participant;127.0.0.1:${client}`
}
