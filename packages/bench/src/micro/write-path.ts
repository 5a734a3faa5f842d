import { AclSchemes, Database, Preparer } from '@tskeeper/core'
import { ByteReader, ByteWriter, ErrorCode, OPEN_ACL, writeCreateRequest, writeSetDataRequest } from '@tskeeper/protocol/server'

const DATA_BYTES = 100
const REQUESTER = { sessionId: 1n, identities: [{ scheme: 'world', id: 'anyone' }] }
const TIME_MS = 1700000000000

export function newDatabase(isDigestEnabled: boolean, isShared = false): Database {
  const database = new Database({ hashSeed: 7, isDigestEnabled, areExtendedTypesEnabled: false, hasOldTtlNodes: false, isShared })
  database.createReservedNodes()
  return database
}

export function nodePath(index: number): string {
  return `/app/n${String(index).padStart(8, '0')}`
}

export function createRequest(path: string): ByteReader {
  const out = new ByteWriter(256)
  writeCreateRequest(out, { path, data: new Uint8Array(DATA_BYTES), acl: OPEN_ACL, flags: 0 })
  return new ByteReader(out.written())
}

export function setDataRequest(path: string): ByteReader {
  const out = new ByteWriter(256)
  writeSetDataRequest(out, { path, data: new Uint8Array(DATA_BYTES), version: -1 })
  return new ByteReader(out.written())
}

/** Prepares and applies one request after the other, like a standalone server. */
export class WritePath {
  readonly database: Database
  private readonly preparer: Preparer
  /** The last transaction. */
  readonly entry: ByteWriter = new ByteWriter(4096)
  private cxid = 0

  constructor(database: Database) {
    this.database = database
    this.preparer = new Preparer(this.database, {
      schemes: new AclSchemes([]),
      isAclSkipped: false,
      isQuotaEnforced: false,
      isCloseSessionListed: true,
      isReconfigEnabled: false,
      onQuotaExcess: () => {},
    })
  }

  write(op: number, request: ByteReader): void {
    const { entry } = this
    entry.reset()
    request.position = 0
    this.preparer.prepare(op, REQUESTER, ++this.cxid, TIME_MS, request, entry)
    this.database.apply(entry.bytes, entry.view, 0, entry.position)
    if (this.database.code !== ErrorCode.OK) throw new Error(`a write of the benchmark failed with ${this.database.code}`)
    this.preparer.view.applied(this.database.appliedZxid)
  }
}
