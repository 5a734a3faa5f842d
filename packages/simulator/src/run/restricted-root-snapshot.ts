import { beginBackup, Database, restrictInitialRootAcl } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/server'
import { writeSnapshotNow } from '@tskeeper/server/internals'
import { machineClock } from '../world/machine-runtime.ts'
import { DATA_DIRECTORY, type ServerNode } from '../world/server-node.ts'

/** Gives a server that has never run an empty tree with the ACLs of `tskeeper init`. */
export function writeRestrictedRootSnapshot({ disk: { disk }, machine }: ServerNode): void {
  const database = new Database({ hashSeed: 1, isDigestEnabled: true, areExtendedTypesEnabled: true, hasOldTtlNodes: false })
  database.createReservedNodes()
  restrictInitialRootAcl(database)
  const directory = `${DATA_DIRECTORY}/version-2`
  disk.makeDirectory(directory)
  disk.syncDirectory(DATA_DIRECTORY)
  writeSnapshotNow({
    disk,
    directory,
    source: beginBackup(database),
    format: 'plain',
    isDigestWritten: false,
    isLastZxidWritten: false,
    clock: machineClock(machine),
    logger: silentLogger,
  })
}
