// Tests the history in the web console over HTTP: what a visitor can see, and who may restore a version.

import { readFileSync } from 'node:fs'
import type { HistoryReply, RestorationReply } from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

const OWN = [{ perms: 31, scheme: 'auth', id: '' }]
const OPS = { user: 'ops', password: 'secret' }

/** Returns the error message, or null on success. */
async function restore(visitor: ConsoleVisitor, path: string, zxid: number, mzxid: number | null): Promise<string | null> {
  const { status, text } = await visitor.post('restore', { path, zxid, part: 0, mzxid })
  return status === 200 ? null : (JSON.parse(text) as { message: string }).message
}

test('reading an old version needs permission in its ACL, and restoring it needs permission in the current one', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const client = await server.connect()
  await client.auth('digest', 'ops:secret')
  const zxid = (await client.create2('/a', 'secret', RawCreateMode.persistent, OWN)).stat.czxid
  const mzxid = (await client.setData('/a', 'public')).mzxid
  await client.setAcl('/a', [
    { perms: 1, scheme: 'world', id: 'anyone' },
    { perms: 1, scheme: 'auth', id: '' },
  ])
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const place = { path: '/a', zxid: String(zxid), part: '0' }
  expect(await visitor.read<HistoryReply>('history', { path: '/a' })).toMatchObject({
    changes: [{ deed: { type: 'acl-set' } }],
    hiddenCount: 2,
  })
  expect(await visitor.read('version', place)).toMatchObject({ error: 'no such node' })
  expect(await restore(visitor, '/a', zxid, mzxid)).toContain('sign in as a user whom an ACL names')
  await visitor.post('identity', OPS)
  expect(await visitor.read('version', place)).toEqual({ data: btoa('secret') })
  expect(await restore(visitor, '/a', zxid, mzxid)).toBe('The ACLs do not let you do this with /a.')
})

test('a restore that shows old data to new readers needs a confirmation', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const client = await server.connect()
  await client.auth('digest', 'ops:secret')
  const zxid = (await client.create2('/a', 'secret', RawCreateMode.persistent, OWN)).stat.czxid
  const { mzxid } = await client.setData('/a', 'public')
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  await visitor.post('identity', OPS)
  const preview = async (at: number): Promise<string | undefined> =>
    (await visitor.read<RestorationReply>('restoration', { path: '/a', zxid: String(at), part: '0' })).warning
  expect(await preview(zxid)).toBeUndefined()
  await client.setAcl('/a', [...OWN, { perms: 1, scheme: 'world', id: 'anyone' }])
  const refusal = await restore(visitor, '/a', zxid, mzxid)
  expect([await client.getText('/a'), refusal]).toEqual(['public', expect.stringContaining('who could not read this version')])
  expect(await preview(zxid)).toContain('who could not read this version')
  await visitor.post('restore', { path: '/a', zxid, part: 0, mzxid, acceptsNewReaders: true })
  expect(await client.getText('/a')).toBe('secret')
  // A narrower ACL needs no confirmation.
  const later = await client.setData('/a', 'later')
  await client.setAcl('/a', OWN)
  expect(await preview(later.mzxid)).toBeUndefined()
})

test('a deleted node is restored with its ACL, unseen changes are not overwritten, and the audit log names the operator', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, 'audit.enable': true })
  const client = await server.connect()
  await client.auth('digest', 'ops:secret')
  await client.create('/ops', '', RawCreateMode.persistent, OWN)
  const zxid = (await client.create2('/a', 'old', RawCreateMode.persistent, OWN)).stat.czxid
  const lockZxid = (await client.create2('/lock', '', RawCreateMode.ephemeral)).stat.czxid
  const { acl } = await client.getAcl('/a')
  for (const path of ['/a', '/lock']) await client.delete(path)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  await visitor.post('identity', OPS)
  const { shape } = await visitor.read<RestorationReply>('restoration', { path: '/a', zxid: String(zxid), part: '0' })
  expect(shape?.acl).toEqual([{ scheme: 'digest', id: 'ops:x', permissions: 'cdrwa' }])
  expect(await restore(visitor, '/a', zxid, null)).toBeNull()
  expect([await client.getText('/a'), (await client.getAcl('/a')).acl]).toEqual(['old', acl])
  // It has version 0 again.
  expect(await restore(visitor, '/a', zxid, zxid)).toBe('Somebody has changed /a meanwhile.')
  expect(await restore(visitor, '/lock', lockZxid, null)).toContain('was ephemeral')
  await server.stop()
  const log = server.logger.text('info')
  expect(log).toContain(`Console: ops at 127.0.0.1 restored /a as it was at 0x${zxid.toString(16)}`)
  expect(readFileSync(/written to (\S+)/.exec(log)?.[1] ?? '', 'utf8')).toContain(
    'user=ops\tip=127.0.0.1\toperation=create\tznode=/a',
  )
})

test('settings disable history and restores, and invalid input gets a specific error', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, 'admin.history.enabled': false, 'console.edit.enabled': false })
  const visitor = new ConsoleVisitor(server.consoleUrl)
  for (const name of ['history', 'story', 'version', 'restoration', 'timeline', 'members/log'])
    expect(await visitor.read(name)).toMatchObject({ error: 'signed out' })
  await visitor.signIn()
  expect(await visitor.read('history')).toMatchObject({ message: 'The history is not available: admin.history.enabled=false.' })
  expect(await restore(visitor, '/a', 1, null)).toContain('console.edit.enabled is false')
  expect(await visitor.read('timeline', { spanMs: 'day' })).toMatchObject({
    message: expect.stringMatching(/^spanMs must be a whole number .*, not "day"/),
  })
})
