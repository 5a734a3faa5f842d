// Access to the tree with an operator's permissions.

import type { CallerPermissions } from '../../security/auth/access-control.ts'
import type { ConsoleDeps, ReadOnlyCall } from './api-call.ts'
import { Refused } from './refused-error.ts'
import { makeWatcherSessionLookup } from './session-list.ts'
import { TreeReader } from './tree-reader.ts'

export function treeReaderFor(deps: ConsoleDeps, { identities, remoteAddress }: ReadOnlyCall): TreeReader {
  const { view, accessControl, database, connections } = deps
  if (view.servingState === 'not serving')
    throw new Refused('not serving', 'The server has no leader at the moment, so it cannot read the current tree.')
  return new TreeReader({
    database: database(),
    access: accessControl.of(identities, remoteAddress),
    sessionOf: makeWatcherSessionLookup(connections()),
  })
}

export function requireLogin({ missingLogin }: CallerPermissions): void {
  if (missingLogin === null) return
  const who = missingLogin === 'x509' ? 'the super user' : 'such a user or the super user'
  throw new Refused('not allowed', `Clients of this server must log in with ${missingLogin}. Add ${who} under "Reading as".`)
}

/** Finds a node. Throws `Refused` if it does not exist or the operator may not read it. */
export function requireReadableNode(tree: TreeReader, path: string): number {
  requireLogin(tree.access)
  const node = tree.find(path)
  if (node === 0) throw noSuchNode(path)
  if (!tree.mayRead(node)) throw new Refused('not allowed', `The ACL of ${path} does not let you read it.`)
  return node
}

export function noSuchNode(path: string): Refused {
  return new Refused('no such node', `There is no node ${path}.`)
}
