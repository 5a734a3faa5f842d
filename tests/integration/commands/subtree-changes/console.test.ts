// The console's restore, delete and edits on random nodes. They send their requests inside the server, so the other client writes
// between the preview and the confirmation.

import { ZooKeeper } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/core'
import { PIN_NAME } from '@tskeeper/protocol'
import type { DeletionReply, RestorationReply } from '@tskeeper/server/internal/admin/console/api'
import { generateDigest } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import { WITHOUT_PIN } from '../../../../packages/cli/src/subtree/pin-options.ts'
import { ConsoleVisitor } from '../../../support/console-visitor.ts'
import { inlineHistory } from '../../../support/inline-history.ts'
import { ADMIN } from '../../admin-properties.ts'
import { ServerFixture } from '../../server-fixture.ts'
import { ACLS, accessTo, createNodes, type ModelNode, pick, randomTree, readTree, textOf } from './model.ts'

const SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)

async function start() {
  const superDigest = generateDigest('super:pw', 'SHA1')
  const properties = { ...ADMIN, ioThreads: 0, 'acl.inherit': '/app', 'DigestAuthenticationProvider.superDigest': superDigest }
  const server = await ServerFixture.start(properties, { runtime: { threads: inlineHistory } })
  const client = await new ZooKeeper(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: 'super:pw' }] }).connect()
  await client.create('/app', '', { acl: ACLS[1] ?? [] })
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  await visitor.post('identity', { user: 'ops', password: 'pw' })
  return { client, visitor, [Symbol.asyncDispose]: () => client.close().then(() => server[Symbol.asyncDispose]()) }
}

test('a restore keeps the last ACL, and shows a value to new readers only after a confirmation', {
  timeout: 120_000,
}, async () => {
  await using stage = await start()
  const { client, visitor } = stage
  const random = new SeededRandom(SEED)
  for (let round = 0; round < 20; round++) {
    const path = `/app/n${round}`
    const versions: { value: string; zxid: number; wasContainer: boolean }[] = []
    const allowed = new Set<string>()
    let node: ModelNode = { value: '', size: 0, acl: [] }
    for (const [index, deed] of [
      'create',
      ...[1, 2, 3].map(() => pick(random, ['set', 'setAcl', 'setAcl', 'create'])),
    ].entries()) {
      const value = deed === 'setAcl' ? node.value : `v${index}`
      const acl = deed === 'set' ? node.acl : pick(random, ACLS)
      node = { value, size: 0, acl, isContainer: deed === 'create' ? random.below(3) === 0 : node.isContainer === true }
      if (deed === 'create' && index > 0) await client.delete(path)
      if (deed === 'create') await createNodes(client, new Map([[path, node]]))
      else await (deed === 'set' ? client.set(path, value) : client.setAcl(path, acl, WITHOUT_PIN))
      if (deed !== 'setAcl')
        versions.push({ value, wasContainer: node.isContainer === true, zxid: Number((await client.get(path)).stat.mzxid) })
      for (const access of accessTo(path, node)) allowed.add(access)
    }
    const isDeleted = random.below(3) > 0
    if (isDeleted) await client.delete(path)
    const { value, zxid, wasContainer } = pick(random, versions)
    const preview = await visitor.read<RestorationReply>('restoration', { path, zxid: String(zxid), part: '0' })
    const request = { path, zxid, part: 0, mzxid: preview.present?.mzxid ?? null }
    if ((await visitor.post('restore', request)).status === 200) {
      const restored = (await readTree(client, path)).get(path) ?? node
      expect(accessTo(path, restored).filter((access) => !allowed.has(access))).toEqual([])
    } else {
      expect(preview.warning).toContain('users who could not read this version')
      expect((await visitor.post('restore', { ...request, acceptsNewReaders: true })).status).toBe(200)
    }
    expect(textOf((await readTree(client, path)).get(path))).toBe(textOf({ ...node, value }))
    expect((await client.exists(`${path}/${PIN_NAME}`)) !== null, 'a pin').toBe(!isDeleted && !wasContainer && node.isContainer)
  }
})

test('a deletion removes only the subtree that the operator confirmed', async () => {
  await using stage = await start()
  const { client, visitor } = stage
  const random = new SeededRandom(SEED)
  for (const change of ['none', 'set', 'create', 'replace']) {
    const path = `/app/${change}`
    const tree = randomTree(random, path, 'old', ACLS)
    await createNodes(client, tree)
    const { count } = await visitor.read<DeletionReply>('deletion', { path })
    const { version, czxid } = (await client.get(path)).stat
    if (change === 'set') await client.set(path, 'other')
    if (change === 'create') await client.create(`${path}/other`)
    if (change === 'replace') await client.delete(path, { recursive: true }).then(() => createNodes(client, tree))
    const before = (await readTree(client, path)).size
    const { status } = await visitor.post('delete', { path, count, version, czxid: Number(czxid) })
    expect([status, (await readTree(client, path)).size], change).toEqual(change === 'none' ? [200, 0] : [409, before])
  }
})

test('an edit changes only the node that the operator saw', async () => {
  await using stage = await start()
  const { client, visitor } = stage
  const random = new SeededRandom(SEED)
  const edits = {
    'set-data': { data: btoa('edited') },
    'set-acl': { acl: [{ scheme: 'world', id: 'anyone', permissions: 'r' }] },
  }
  for (const [name, edit] of Object.entries(edits)) {
    for (const isReplaced of [false, true]) {
      const path = `/app/${name}-${isReplaced}`
      const create = (value: string) =>
        createNodes(client, new Map([[path, { value, size: 0, acl: pick(random, ACLS.slice(1)) }]]))
      const read = async () => textOf((await readTree(client, path)).get(path))
      await create('old')
      const czxid = Number((await client.get(path)).stat.czxid)
      if (isReplaced) await client.delete(path).then(() => create('other'))
      const before = await read()
      const { status } = await visitor.post(name, { path, ...edit, version: 0, czxid })
      expect([status, (await read()) === before], path).toEqual([isReplaced ? 409 : 200, isReplaced])
    }
  }
})
