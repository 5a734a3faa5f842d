// Writes a snapshot to memory and restores it, as the storage package does with files.

import { ByteReader, ByteWriter } from '@tskeeper/protocol/server'
import { Database, type DatabaseOptions } from '../../src/database/database.ts'
import { beginSnapshot, DatabaseRestorer } from '../../src/database/database-snapshot.ts'
import type { SnapshotDigest, SnapshotSource } from '../../src/database/snapshot-io.ts'
import { databaseOptions } from '../txn/preparer-fixture.ts'

/** Everything that a snapshot's file holds. */
export interface SnapshotContents {
  readonly source: SnapshotSource
  readonly nodes: Uint8Array
  readonly digest: SnapshotDigest
}

/** A snapshot that is written slice by slice, while other things happen in between. */
export class SnapshotInProgress {
  private readonly source: SnapshotSource
  private readonly out = new ByteWriter()
  private whole: SnapshotContents | null = null

  constructor(database: Database, source: SnapshotSource = beginSnapshot(database)) {
    this.source = source
  }

  writeSlice(byteCount: number): void {
    if (this.whole !== null) return
    if (this.source.writeNodes(this.out, byteCount)) {
      this.whole = { source: this.source, nodes: this.out.toBytes(), digest: this.source.digestNow() }
    }
  }

  /** Writes what is left. */
  finish(): SnapshotContents {
    for (;;) {
      if (this.whole !== null) return this.whole
      this.writeSlice(1000)
    }
  }
}

/** The paths that the snapshot holds, in their order. */
export function pathsIn(nodes: Uint8Array): string[] {
  return entriesIn(nodes).map(({ path }) => path)
}

export function aclIdsIn(nodes: Uint8Array): number[] {
  return entriesIn(nodes).map(({ aclId }) => aclId)
}

function entriesIn(nodes: Uint8Array): { readonly path: string; readonly aclId: number }[] {
  const input = new ByteReader(nodes)
  const entries = []
  while (input.remaining() > 0) {
    const path = input.readString() ?? ''
    input.readSlice()
    entries.push({ path, aclId: input.readNumber() })
    input.position += 60
  }
  return entries
}

/** A new database with what the snapshot holds. */
export function restore(snapshot: SnapshotContents, options: Partial<DatabaseOptions> = {}, hasDigest = true): Database {
  const database = new Database(databaseOptions({ hashSeed: 99, ...options }))
  const restorer = new DatabaseRestorer(database)
  for (const session of snapshot.source.sessions) restorer.restoreSession(session)
  for (const list of snapshot.source.aclLists) restorer.restoreAclList(list)
  const input = new ByteReader(snapshot.nodes)
  while (input.remaining() > 0) {
    input.readSlice()
    restorer.restoreNode(input)
  }
  restorer.finishRestore(snapshot.source.zxid, hasDigest ? snapshot.digest : null)
  return database
}
