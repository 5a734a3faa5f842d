// What the members of a site use: memory, descriptors and files.

import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { ARCHIVE, type Site } from './site.ts'

/** Files that a retention period or a rotation bounds. */
const HISTORY = /(^|\/)(set-aside\/|(log|snapshot)\.[0-9a-f]+$|journal\.|zookeeper_audit\.log)/
/** A member's configuration, its marks and its epochs, and one file in progress. */
const OTHER_FILES_MAX = 16
const SNAP_RETAIN_COUNT = 3

/** Sums over all members, because clients move between them. */
export interface Usage {
  heapMB: number
  /** A tree reserves its memory in blocks of 32 MiB. */
  buffersMB: number
  residentMB: number
  descriptors: number
  diskMB: number
}

/** The members must have loaded `memory-meter.cjs`. */
export async function measure(site: Site): Promise<Usage> {
  const usage = { heapMB: 0, buffersMB: 0, residentMB: 0, descriptors: 0, diskMB: 0 }
  for (const [id, member] of site.members) {
    const reports = (): string[] => site.programs.output(`server-${id}`).match(/(?<=memory )\{"rss".*\}/g) ?? []
    const { length } = reports()
    member.kill('SIGUSR2')
    await site.programs.until(`server ${id} reports its memory`, () => reports().length > length)
    const { heapUsed, external, rss } = JSON.parse(reports()[length] ?? '')
    usage.heapMB += heapUsed / 1e6
    usage.buffersMB += external / 1e6
    usage.residentMB += rss / 1e6
    usage.descriptors += readdirSync(`/proc/${member.pid}/fd`).length
    for (const { bytes } of filesOf(site, id)) usage.diskMB += bytes / 1e6
  }
  return usage
}

/** The members have little besides history, and the voters none that a purge should have deleted `ageMs` after its last change. */
export function expectOnlyRetainedFiles(site: Site, ageMs: number): void {
  for (const id of site.members.keys()) {
    const files = filesOf(site, id)
    const others = files.map(({ name }) => name).filter((name) => !HISTORY.test(name))
    expect(others.length, `server ${id} has ${others.join()}`).toBeLessThanOrEqual(OTHER_FILES_MAX)
    if (id === ARCHIVE) continue
    const named = (kind: string) => files.filter(({ name }) => new RegExp(`^data/version-2/${kind}\\.[0-9a-f]+$`).test(name))
    const zxidOf = ({ name }: { name: string }): number => Number.parseInt(name.replace(/.*\./, ''), 16)
    const old = (kind: string) => named(kind).filter(({ changedMs }) => changedMs < Date.now() - ageMs)
    const firstZxid = Math.min(...named('snapshot').map(zxidOf))
    expect(old('snapshot').length, `old snapshots of server ${id}`).toBeLessThanOrEqual(SNAP_RETAIN_COUNT)
    // One log begins before the first snapshot, and continues it.
    expect(old('log').filter((log) => zxidOf(log) < firstZxid).length, `old logs of server ${id}`).toBeLessThanOrEqual(1)
  }
}

function filesOf(site: Site, id: number) {
  return readdirSync(site.folderOf(id), { recursive: true, encoding: 'utf8' }).flatMap((name) => {
    const stat = statSync(join(site.folderOf(id), name), { throwIfNoEntry: false })
    return stat?.isFile() ? { name, bytes: 512 * stat.blocks, changedMs: stat.mtimeMs } : []
  })
}
