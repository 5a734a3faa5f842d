// Derives the `server.N` line and the settings of a new archive: see docs/operating/archive.md.

import { hoursOf } from '@tskeeper/server/internal/config/index'
import { readDuration } from '@tskeeper/server/internal/offline/time-format'
import { isAnyAddress, type Member, type Membership } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import type { ServerSettingsMap } from '../init/inherited-settings.ts'
import { type JoiningMember, type NewMemberOptions, planNewMember } from './new-member.ts'

export const DEFAULT_ARCHIVE_RETENTION = '7d'
/** The share of an archive's disk for history. The rest is for the newest snapshots and logs, and the writes between two purges. */
const DISK_SHARE = 0.7

export function validateRetainOption(retain: string | undefined, isArchive: boolean): void {
  if (retain === undefined) return
  if (!isArchive) throw new CommandError('--retain is the time for which an archive keeps its history, so it needs --archive')
  const retainMs = readDuration(retain) ?? 0
  if (retainMs < 1000 || retainMs > Number.MAX_SAFE_INTEGER)
    throw new CommandError(`--retain must be at least 1s, with the units s, m, h, d or w, as in --retain 30d, not ${retain}`)
}

export function planArchiveMember(
  options: NewMemberOptions,
  retain: string,
  membership: Membership,
  source: ServerSettingsMap,
): JoiningMember {
  // Ignore the `server.N` line that an earlier run added for this archive: it has no client ports to keep.
  const members = new Map([...membership.members].filter(([id]) => id !== options.id))
  const observer = planNewMember({ ...options, role: 'observer' }, { ...membership, members }, source)
  const { id, member: own, next } = observer
  const addresses = own.addresses.map((address) => ({ ...address, quorumPort: 0 }))
  const member: Member = { id, role: 'observer', addresses, client: null, secureClient: null }
  const settings = new Map(observer.settings)
  // A `server.N` line may name the TLS port instead of the plain one.
  const isLineForTls = own.client?.port === (own.secureClient?.port ?? Number(settings.get('secureClientPort')))
  // Keep the archive's client ports, because commands find its admin port through four-letter words.
  for (const [key, address] of [
    ['clientPort', isLineForTls ? null : own.client],
    ['secureClientPort', own.secureClient],
  ] as const) {
    if (address !== null) settings.set(key, `${address.port}`)
    if (address !== null && !isAnyAddress(address.host)) settings.set(`${key}Address`, address.host)
  }
  const hours = hoursOf(retain, '--retain')
  settings
    .set('archive', 'true')
    .set('history.retain', retain)
    .set('history.diskShare', `${DISK_SHARE}`)
    .set('autopurge.purgeInterval', hours < 1 / 6 ? retain : '10m')
    .set('autopurge.setAsideRetainDays', `${Math.ceil(hours / 24)}`)
  // Drop the fsync and log directory settings: no commit waits for an archive's fsyncs, and a restore needs a single directory.
  for (const key of ['syncEnabled', 'observer.syncEnabled', 'forceSync', 'dataLogDir']) settings.delete(key)
  return { ...observer, member, listening: own, settings, next: { ...next, members: new Map([...next.members, [id, member]]) } }
}
