// Two instances of examples/service on a site.

import { FifoQueue } from '@tskeeper/recipes'
import { expect } from 'vitest'
import { pathOf, pem, type Site } from './site.ts'

const INSTANCES = 2
const COMMAND = [pathOf('../../../examples/service/main.ts')]

export class Mailers {
  private readonly site: Site
  /** Every instance so far. The last ones run. */
  private readonly names: string[] = []
  private mailCount = 0

  constructor(site: Site) {
    this.site = site
  }

  /** Replaces the instances one at a time, with ones that take `workMs` for a job. */
  async deploy(workMs: number): Promise<void> {
    const { programs, servers } = this.site
    const login = { TLS_CA: pem('authority'), TLS_CERT: pem('client'), SASL_USER: 'app', SASL_PASSWORD: 'secret' }
    const env = { ...process.env, ...login, SERVERS: `${servers}/app`, ADDRESS: '127.0.0.1', PORT: '0', WORK_MS: `${workMs}` }
    for (let count = 0; count < INSTANCES; count++) {
      const old = this.names.at(-INSTANCES)
      const name = `mailer-${this.names.length}`
      this.names.push(name)
      programs.start(name, process.execPath, COMMAND, { env })
      await programs.until(`${name} has its settings`, () => this.logged('settings', [name]).length > 0)
      if (old !== undefined) await programs.stop(old, 'SIGTERM')
    }
  }

  logged(message: string, names = this.names): { time: number; id?: string; url?: string; attempt?: number }[] {
    const lines = names.flatMap((name) => this.site.programs.output(name).match(/^\{.*\}(?=\n)/gm) ?? [])
    return lines.map((line) => JSON.parse(line)).filter(({ msg }) => msg === message)
  }

  async untilSent(ids: readonly unknown[]): Promise<void> {
    await this.site.programs.until(`the mails ${ids.join()} are sent`, () => {
      const sent = new Set<unknown>(this.logged('sent').map(({ id }) => id))
      return ids.every((id) => sent.has(id))
    })
  }

  /** All instances are healthy, one of them leads, a new job is done, and none has failed. */
  async allWork(): Promise<void> {
    const { programs } = this.site
    const sinceMs = Date.now()
    const id = `mail-${this.mailCount++}`
    await using zk = await this.site.connect()
    const mails = new FifoQueue(zk, '/app/mailer/mails')
    await mails.put(JSON.stringify({ id, to: 'customer@example.com' }))
    await this.untilSent([id])
    await programs.until('a mailer leads', () => this.logged('planned').some(({ time }) => time > sinceMs))
    for (const { url = '' } of this.logged('listening', this.names.slice(-INSTANCES)))
      await programs.until(`${url} is healthy`, async () => (await fetch(url, { method: 'HEAD' })).ok)
    expect(await mails.failures()).toEqual([])
  }
}
