// Random subtrees, and a record of who may read and write their nodes.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import type { SeededRandom } from '@tskeeper/core'
import { type Acl, childPath, formatAcl, Perm, parseAcl, TEMPORARY_ENTRY } from '@tskeeper/protocol'
import { generateDigest } from '@tskeeper/server/internal/tools'

export interface ModelNode {
  /** Unique among all values. The data is this name and some padding. */
  readonly value: string
  readonly size: number
  readonly acl: readonly Acl[]
  readonly isContainer?: boolean
}

/** By path, parents first. */
export type Tree = Map<string, ModelNode>

const user = (name: string, perms: string): string => `digest:${generateDigest(`${name}:pw`, 'SHA1')}:${perms}`
const aclOf = (...entries: string[]): Acl[] => entries.flatMap((entry) => parseAcl(entry) ?? [])

/** The commands run as `ops`. */
export const ACLS = [
  aclOf('world:anyone:cdrwa'),
  aclOf(user('ops', 'cdrwa')),
  aclOf(user('ops', 'cdrwa'), user('ann', 'r')),
  aclOf(user('ops', 'cdrwa'), user('bob', 'rw')),
]
/** Forbids even `ops` to write, and to create and delete children. */
export const SEALED = aclOf(user('ops', 'ra'), user('ann', 'r'))
const STRANGERS = ['anyone', 'ann', 'bob']
/** Two such nodes do not fit into one transaction. */
const LARGE = 210_000

export function pick<T>(random: SeededRandom, items: readonly T[]): T {
  return items[random.below(items.length)] as T
}

export function randomTree(random: SeededRandom, root: string, name: string, acls: readonly (readonly Acl[])[]): Tree {
  const tree: Tree = new Map()
  for (const path of ['', '/a', '/a/x', '/a/y', '/b', '/b/x', '/c'].map((each) => root + each)) {
    if (path !== root && (!tree.has(path.slice(0, path.lastIndexOf('/'))) || random.below(4) === 0)) continue
    const size = random.below(3) === 0 ? LARGE : 20
    tree.set(path, { value: `${name}${tree.size}`, size, acl: pick(random, acls), isContainer: random.below(4) === 0 })
  }
  return tree
}

export function dataOf({ value, size }: ModelNode): string {
  return value.padEnd(size)
}

export async function createNodes(client: ZooKeeper, tree: Tree): Promise<void> {
  for (const [path, node] of tree) {
    // The repeated entry keeps an open node from inheriting.
    await client.create(path, dataOf(node), {
      acl: [...node.acl, ...node.acl],
      mode: node.isContainer ? 'container' : 'persistent',
    })
  }
}

export async function readTree(client: ZooKeeper, path = '/'): Promise<Tree> {
  try {
    const [value, { acl }, names] = await Promise.all([client.get(path), client.getAcl(path), client.children(path)])
    const below = await Promise.all(names.sort().map((name) => readTree(client, childPath(path, name))))
    const node: ModelNode = { value: Buffer.from(value.data.subarray(0, 20)).toString().trim(), size: value.data.length, acl }
    return new Map([...(path === '/' ? [] : [[path, node] as const]), ...below.flatMap((tree) => [...tree])])
  } catch (error) {
    if (isZooKeeperError(error, 'NO_NODE')) return new Map()
    throw error
  }
}

export function textOf(node: ModelNode | undefined): string {
  return node === undefined ? 'nothing' : `${node.value} ${node.acl.map(formatAcl).join()}`
}

export function isTemporary({ perms }: Acl): boolean {
  return (perms & TEMPORARY_ENTRY) !== 0
}

/** Such as "ann reads old2" and "bob writes /a". A copy has the writers of its original, so the path omits the top. */
export function accessTo(path: string, { value, acl }: ModelNode): string[] {
  const may = (name: string, perm: number): boolean =>
    acl.some(({ scheme, id, perms }) => (perms & perm) !== 0 && (scheme === 'world' || id.startsWith(`${name}:`)))
  return STRANGERS.flatMap((name) => [
    ...(may(name, Perm.read) ? [`${name} reads ${value}`] : []),
    ...(may(name, Perm.write) ? [`${name} writes ${path.replace(/^\/\w+/, '') || '/'}`] : []),
  ])
}
