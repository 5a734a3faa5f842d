// The snapshot with which the members of a new ensemble start: an empty tree whose system nodes only the super user may change.
//
// In a server's own empty tree everybody has all permissions on `/`, and so may download and replace all data through the admin
// port. Starting from this snapshot leaves no moment in which that is possible.
//
// Its zxid is 0, so a disk with it still counts as new and cannot outvote the last copy of a write. For the same reason, a leader
// that has any transaction replaces it with its own snapshot. It is therefore safe to use it again for a replaced member.

import { silentLogger } from '@tskeeper/protocol/basics'
import { type ByteWriter, Perm, ReservedPath, STAT_PERSISTED_SIZE } from '@tskeeper/protocol/server'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'

export const FIRST_SNAPSHOT_NAME = 'snapshot.0'

// These ACLs have no entry for the super user, who bypasses ACLs, so the snapshot stays valid when the super password changes.
const READABLE = { id: 1, acl: [{ perms: Perm.read, scheme: 'world', id: 'anyone' }] }
const PRIVATE = { id: 2, acl: [{ perms: 0, scheme: 'world', id: 'anyone' }] }

export function firstSnapshot(): Uint8Array {
  const disk = new MemoryDisk()
  disk.makeDirectory('/new')
  const source = {
    zxid: 0,
    sessions: [],
    aclLists: [READABLE, PRIVATE],
    writeNodes,
    digestNow: () => ({ zxid: 0, version: 0, digest: 0n }),
    cancel: () => undefined,
  }
  const path = writeSnapshotNow({
    disk,
    directory: '/new',
    source,
    format: 'plain',
    isDigestWritten: false,
    isLastZxidWritten: false,
    clock: { nowMs: () => 0, monotonicMs: () => 0 },
    logger: silentLogger,
  })
  return disk.readFile(path)
}

function writeNodes(out: ByteWriter): boolean {
  for (const path of ['', ReservedPath.zookeeper, ReservedPath.config, ReservedPath.quota]) {
    out.writeString(path)
    out.writeString('')
    out.writeNumber((path === ReservedPath.quota ? PRIVATE : READABLE).id)
    // Every field of the Stat is 0.
    for (let size = 0; size < STAT_PERSISTED_SIZE; size += 4) out.writeInt(0)
  }
  return true
}
