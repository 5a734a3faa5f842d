// A database with given nodes, and a `TreeReader` for it.

import { byteAreaOf, Database, type Identity, NewNode, NodeField } from '@tskeeper/core'
import { type Acl, ByteReader, utf8Bytes } from '@tskeeper/protocol/server'
import { TreeReader } from '../../../src/admin/console/tree-reader.ts'
import { accessControlOf } from '../../security/auth/sample-access.ts'

export interface SampleNode {
  readonly data?: string
  readonly acl?: readonly Acl[]
  readonly owner?: bigint
}

export class SampleTree {
  readonly database: Database = new Database({
    hashSeed: 7,
    isDigestEnabled: false,
    areExtendedTypesEnabled: true,
    hasOldTtlNodes: false,
  })
  /** The server's database, once a restore has replaced `database`. */
  successor: Database | null = null
  private zxid = 0

  add(path: string, { data = '', acl = [], owner = 0n }: SampleNode = {}): this {
    const node = new NewNode()
    const pathBytes = utf8Bytes(path)
    const dataBytes = utf8Bytes(data)
    node.source = new ByteReader(new Uint8Array([...pathBytes, ...dataBytes]))
    node.pathLength = pathBytes.length
    node.dataStart = pathBytes.length
    node.dataLength = dataBytes.length
    node.zxid = ++this.zxid
    if (acl.length > 0) node.aclId = this.database.acls.idFor(acl)
    if (owner !== 0n) {
      node.kind = NodeField.KIND_EPHEMERAL
      node.owner = owner
    }
    this.database.changes.create(node)
    return this
  }

  setAcl(path: string, acl: readonly Acl[]): void {
    const { database } = this
    const node = database.find(path)
    const before = database.tree.nodes.getInt(node, NodeField.ACL_ID)
    database.tree.nodes.setInt(node, NodeField.ACL_ID, database.acls.idFor(acl))
    database.acls.release(before)
  }

  delete(path: string): void {
    const bytes = utf8Bytes(path)
    this.database.changes.delete(byteAreaOf(bytes), 0, bytes.length, ++this.zxid)
  }

  readBy(...identities: readonly Identity[]): TreeReader {
    return new TreeReader({
      database: this.database,
      access: accessControlOf(() => this.successor ?? this.database).of(identities, '127.0.0.1'),
      sessionOf: () => 5n,
    })
  }
}
