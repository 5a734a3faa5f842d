import { ZooKeeperError } from '@tskeeper/client'
import { parseAcl, TEMPORARY_ENTRY } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { TemporaryAclGrants } from '../../src/subtree/temporary-acl-grants.ts'

const acl = (...entries: string[]) => entries.map((entry) => parseAcl(entry)).filter((entry) => entry !== null)
const WANTED = acl('world:anyone:r')

/** A fake server that reports these identities for the session, and records the ACLs that it accepts. */
function serverOf(identities: { scheme: string; id: string }[] | null, invalidScheme = '') {
  const lists = new Map<string, unknown>()
  const versions = new Map<string, number>()
  const nodeAt = (path: string) => ({
    acl: lists.get(path) ?? acl('world:anyone:cdrwa'),
    stat: { aversion: versions.get(path) ?? 0 },
  })
  const client = {
    whoAmI: async () => {
      if (identities === null) throw new ZooKeeperError('UNIMPLEMENTED', 'the server does not do this')
      return identities
    },
    sync: async () => undefined,
    getAcl: async (path: string) => nodeAt(path),
    setAcl: async (path: string, list: { scheme: string }[], options?: { version?: number }) => {
      if (list.some(({ scheme }) => scheme === invalidScheme)) throw new ZooKeeperError('INVALID_ACL', 'invalid')
      if (options?.version !== nodeAt(path).stat.aversion) throw new ZooKeeperError('BAD_VERSION', 'another version')
      lists.set(path, list)
      versions.set(path, nodeAt(path).stat.aversion + 1)
      return nodeAt(path).stat
    },
  }
  return { lists, access: TemporaryAclGrants.prepare(client as never, {}) }
}

test.each([
  [
    [
      { scheme: 'digest', id: 'bob' },
      { scheme: 'ip', id: '10.0.0.1' },
    ],
    '',
    'auth::cdwa',
  ],
  [[{ scheme: 'ip', id: '10.0.0.1' }], '', 'ip:10.0.0.1:cdwa'],
  [[{ scheme: 'ip', id: '0:0:0:0:0:0:0:1' }], '', 'ip:0:0:0:0:0:0:0:1:cdwa'],
  [[{ scheme: 'ip', id: '0:0:0:0:0:0:0:1' }], 'ip', 'world:anyone:cdwa'],
  [null, '', 'auth::cdwa'],
  [null, 'auth', 'world:anyone:cdwa'],
])('with the identities %j and the invalid scheme %j, the temporary entry is %s', async (identities, invalidScheme, entry) => {
  const access = await serverOf(identities, invalidScheme).access
  const marked = acl(entry).map((each) => ({ ...each, perms: each.perms | TEMPORARY_ENTRY }))
  expect(access.listForNew('/a', WANTED)).toEqual([...WANTED, ...marked])
  expect(access.listForNew('/b', acl('world:anyone:cdrwa'))).toEqual(acl('world:anyone:cdrwa'))
})

test('after a failure, only the nodes that this session wrote get the new ACL', async () => {
  const server = serverOf([{ scheme: 'ip', id: '10.0.0.1' }])
  const access = await server.access
  server.lists.set('/made', access.listForNew('/made', WANTED))
  access.listForNew('/by-others', WANTED)
  for (const path of ['/written', '/not-written']) await access.openExisting(path, WANTED)
  expect(await access.restoreAcls((path) => path === '/made' || path === '/written')).toEqual([])
  expect(Object.fromEntries(server.lists)).toEqual({
    '/made': WANTED,
    '/written': WANTED,
    '/not-written': acl('world:anyone:cdrwa'),
  })
})
