// Describes a database and the naive model in the same form, so that one `toEqual` compares them and shows a readable diff.
// The checks of single nodes use `assert`, because `expect` would take most of the time of the property tests.

import assert from 'node:assert/strict'
import { type Acl, ByteReader, ByteWriter, readStat, type Stat } from '@tskeeper/protocol/server'
import { expect } from 'vitest'
import { aclListKey } from '../../src/acl/acl-table.ts'
import type { Database } from '../../src/database/database.ts'
import {
  ACL_ID,
  CZXID,
  FIRST_CHILD,
  KIND_CONTAINER,
  KIND_EPHEMERAL,
  KIND_PERSISTENT,
  KIND_TTL,
  NEXT_SIBLING,
  PARENT,
  PERSISTED_CVERSION,
  PREVIOUS_SIBLING,
  STORED_OWNER,
} from '../../src/nodes/node-fields.ts'
import { nextInPreorder } from '../../src/nodes/node-links.ts'
import type { DataTree } from '../../src/tree/data-tree.ts'
import { nodeDigest, type OwnerName, ownerName, type TreeModel } from './tree-model.ts'

export interface NodeDescription {
  readonly data: string | null
  readonly acl: readonly Acl[]
  /** As clients see it. */
  readonly stat: Stat
  readonly storedCversion: number
  readonly storedOwner: bigint
  readonly kind: OwnerName
  readonly children: readonly string[]
}

export interface DatabaseDescription {
  readonly nodes: Record<string, NodeDescription>
  readonly sessions: Record<string, number>
  /** Paths by owner, sorted. */
  readonly ephemerals: Record<string, readonly string[]>
  readonly containers: readonly string[]
  readonly ttlNodes: readonly string[]
  readonly nodeCount: number
  readonly ephemeralCount: number
  readonly dataBytes: number
  readonly digest: bigint
}

const hexOf = (data: Uint8Array | null): string | null => (data === null ? null : Buffer.from(data).toString('hex'))

export function describeDatabase(database: Database): DatabaseDescription {
  const { tree } = database
  return {
    ...describeTree(tree),
    sessions: sorted([...database.sessions].map(([id, timeoutMs]) => [String(id), timeoutMs])),
  }
}

export function describeTree(tree: DataTree): Omit<DatabaseDescription, 'sessions'> {
  const nodes: [string, NodeDescription][] = []
  for (let node = tree.root; node !== 0; node = nextInPreorder(tree.nodes, node, tree.root)) {
    nodes.push([tree.path(node), describeNode(tree, node)])
  }
  const paths = (set: Iterable<number>): string[] => [...set].map((node) => tree.path(node)).sort()
  return {
    nodes: sorted(nodes),
    ephemerals: sorted([...tree.ephemerals].map(([owner, owned]) => [String(owner), paths(owned)])),
    containers: paths(tree.containers),
    ttlNodes: paths(tree.ttlNodes),
    nodeCount: tree.nodeCount,
    ephemeralCount: tree.ephemerals.nodeCount,
    dataBytes: tree.dataBytes,
    digest: tree.digest.toBigInt(),
  }
}

/** Describes a node through the read methods: its data, ACL, Stat and children. */
export function describeNode(tree: DataTree, node: number): NodeDescription {
  return {
    data: hexOf(readData(tree, node)),
    acl: tree.acls.list(tree.nodes.getInt(node, ACL_ID)),
    stat: statOf(tree, node),
    storedCversion: tree.nodes.getInt(node, PERSISTED_CVERSION),
    storedOwner: tree.nodes.getLong(node, STORED_OWNER),
    kind: KIND_NAMES[tree.nodes.kind(node)] ?? 'persistent',
    children: childNames(tree, node).sort(),
  }
}

export function statOf(tree: DataTree, node: number): Stat {
  const out = new ByteWriter()
  tree.nodes.writeStat(node, out)
  return readStat(new ByteReader(out.toBytes()))
}

function readData(tree: DataTree, node: number): Uint8Array | null {
  const out = new ByteWriter()
  tree.nodes.writeData(node, out)
  const data = new ByteReader(out.toBytes()).readBuffer()
  assert.deepEqual(tree.data(node), data)
  return data
}

export function childNames(tree: DataTree, node: number): string[] {
  const out = new ByteWriter()
  tree.writeChildNames(node, out)
  const input = new ByteReader(out.toBytes())
  return Array.from({ length: input.readInt() }, () => input.readString() ?? '')
}

const KIND_NAMES: Readonly<Record<number, OwnerName>> = {
  [KIND_PERSISTENT]: 'persistent',
  [KIND_EPHEMERAL]: 'ephemeral',
  [KIND_CONTAINER]: 'container',
  [KIND_TTL]: 'ttl',
}

export function describeModel(model: TreeModel): DatabaseDescription {
  const nodes: [string, NodeDescription][] = []
  const ephemerals = new Map<string, string[]>()
  const containers: string[] = []
  const ttlNodes: string[] = []
  let ephemeralCount = 0
  let dataBytes = 0
  for (const [path, node] of model.nodes) {
    const children = model.children(path)
    const kind = ownerName(node.owner)
    if (kind === 'ephemeral') {
      ephemerals.set(String(node.owner), [...(ephemerals.get(String(node.owner)) ?? []), path].sort())
      ephemeralCount++
    } else if (kind === 'container') containers.push(path)
    else if (kind === 'ttl') ttlNodes.push(path)
    dataBytes += (path === '/' ? 0 : Buffer.byteLength(path)) + (node.data?.length ?? 0)
    const stat = model.stat(path)
    const { acl } = node
    nodes.push([
      path,
      { data: hexOf(node.data), acl, stat, storedCversion: node.cversion, storedOwner: node.owner, kind, children },
    ])
  }
  return {
    nodes: sorted(nodes),
    sessions: sorted([...model.sessions].map(([id, timeoutMs]) => [String(id), timeoutMs])),
    ephemerals: sorted([...ephemerals]),
    containers: containers.sort(),
    ttlNodes: ttlNodes.sort(),
    nodeCount: model.nodes.size,
    ephemeralCount,
    dataBytes,
    digest: model.digest(),
  }
}

function sorted<T>(entries: [string, T][]): Record<string, T> {
  return Object.fromEntries(entries.sort(([left], [right]) => (left < right ? -1 : 1)))
}

/**
 * Checks the invariants of a database without pending transactions: the links are consistent, the digest is the sum over all
 * nodes, and the ACL table holds exactly the referenced lists.
 */
export function expectConsistent(database: Database): void {
  const { tree } = database
  const { nodes } = tree
  const lists = new Set<string>()
  let digest = 0n
  for (let node = tree.root; node !== 0; node = nextInPreorder(tree.nodes, node, tree.root)) {
    const path = tree.path(node)
    assert.equal(database.find(path), node)
    const { data, acl, stat, storedCversion, storedOwner } = describeNode(tree, node)
    let previous = 0
    for (let child = nodes.getInt(node, FIRST_CHILD); child !== 0; child = nodes.getInt(child, NEXT_SIBLING)) {
      assert.equal(nodes.getInt(child, PARENT), node)
      assert.equal(nodes.getInt(child, PREVIOUS_SIBLING), previous)
      previous = child
    }
    if (nodes.getInt(node, ACL_ID) >= 0) lists.add(aclListKey(acl))
    assert.equal(stat.czxid, nodes.getNumber(node, CZXID))
    if (path.startsWith('/zookeeper/')) continue
    const bytes = data === null ? null : new Uint8Array(Buffer.from(data, 'hex'))
    digest += BigInt(nodeDigest(path, { ...stat, data: bytes, cversion: storedCversion, owner: storedOwner }))
  }
  expect(tree.digest.toBigInt()).toBe(BigInt.asUintN(64, digest))
  expect(new Set(database.acls.copy().map((row) => aclListKey(row.acl)))).toEqual(lists)
}
