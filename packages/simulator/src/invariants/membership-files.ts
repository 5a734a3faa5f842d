// Checks the files that store a server's committed and proposed member lists. Before each file change and after each membership change, the
// checker reads the files as a restarting server would, both after a kill and after a power failure.

import { counterOf, hexText } from '@tskeeper/protocol/basics'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { CONFIG_DIRECTORY, DATA_DIRECTORY, isNotInPeerListError, type ServerNode } from '../world/server-node.ts'
import { Violation } from './violation.ts'

const INVARIANT = 'member lists are durable'
/** A member keeps its lists here while it cannot write its configuration. */
const RECORD_PATH = `${DATA_DIRECTORY}/membership.json`

/** The versions of a member's committed and proposed member lists. Without a proposal they are equal. */
export interface MembershipVersions {
  readonly committed: number
  readonly lastSeen: number
}

export class MembershipFileChecker {
  /** The lists that the member of each disk has stored, and may have acted on. */
  private readonly stored = new WeakMap<MemoryDisk, MembershipVersions>()
  /** Caches the versions that a restart would read, by file contents. Null for a removed server, which refuses to start. */
  private readonly readings = new Map<string, MembershipVersions | null>()

  /** Records that the server has adopted these membership versions, and checks that its files contain them. */
  took(node: ServerNode, versions: MembershipVersions): void {
    this.stored.set(node.disk.disk, withoutFirst(versions))
    this.check(node, (read, due) => read === due)
  }

  /** Stops expecting the proposed member list in the files, because the server is about to withdraw it. */
  dropping({ disk }: ServerNode): void {
    const committed = this.stored.get(disk.disk)?.committed
    if (committed !== undefined) this.stored.set(disk.disk, { committed, lastSeen: committed })
  }

  changing(node: ServerNode, path: string): void {
    if (!path.startsWith(CONFIG_DIRECTORY) && !path.startsWith(RECORD_PATH)) return
    // A change from outside any server is an operator's edit, so stop expecting the member lists that the server stored.
    if (node.machine.world.active === null) this.stored.delete(node.disk.disk)
    else this.checkNothingLost(node)
  }

  checkNothingLost(node: ServerNode): void {
    this.check(node, (read, due) => read >= due)
  }

  /** Whether the server's member lists are still in the fallback file `membership.json` instead of its configuration files. */
  isBehind({ disk }: ServerNode): boolean {
    return disk.disk.exists(RECORD_PATH)
  }

  private check(node: ServerNode, fits: (read: number, due: number) => boolean): void {
    const { disk } = node.disk
    const due = this.stored.get(disk)
    if (due === undefined) return
    for (const [mishap, left] of Object.entries({ 'a kill': disk, 'a power failure': disk.lookAfterCrash() })) {
      const subject = `after ${mishap} now, ${node.machine.name}`
      const read = this.read(subject, node, left)
      if (read === null || (fits(read.committed, due.committed) && fits(read.lastSeen, due.lastSeen))) continue
      throw new Violation(INVARIANT, `${subject} would start with ${formatVersions(read)} instead of ${formatVersions(due)}`)
    }
  }

  private read(subject: string, node: ServerNode, disk: MemoryDisk): MembershipVersions | null {
    const paths = [...disk.list(CONFIG_DIRECTORY).map((name) => `${CONFIG_DIRECTORY}/${name}`), RECORD_PATH]
    const files = paths.filter((path) => disk.exists(path) && !path.endsWith('.tmp')).sort()
    const key = [node.id, ...files.flatMap((path) => [path, Buffer.from(disk.readFile(path)).toString()])].join('\0')
    if (!this.readings.has(key)) this.readings.set(key, readLists(subject, node, disk))
    return this.readings.get(key) ?? null
  }
}

function readLists(subject: string, node: ServerNode, disk: MemoryDisk): MembershipVersions | null {
  try {
    const { membership, lastSeenMembership } = node.readConfig(disk)
    const committed = membership?.version ?? 0
    return withoutFirst({ committed, lastSeen: lastSeenMembership?.version ?? committed })
  } catch (error) {
    if (!(error instanceof Error)) throw error
    const reason = error.cause instanceof Error ? error.cause : error
    if (isNotInPeerListError(reason)) return null
    throw new Violation(INVARIANT, `${subject} could not start: ${reason.message}`)
  }
}

/** Normalizes the initial membership's version to 0. The first leader changes it to its epoch's first zxid, which a member may lose. */
function withoutFirst({ committed, lastSeen }: MembershipVersions): MembershipVersions {
  const changed = (version: number): number => (counterOf(version) === 0 ? 0 : version)
  return { committed: changed(committed), lastSeen: changed(lastSeen) }
}

function formatVersions({ committed, lastSeen }: MembershipVersions): string {
  return `the list ${hexText(committed)} and ${lastSeen > committed ? `the proposal ${hexText(lastSeen)}` : 'no proposal'}`
}
