import { generateDigest } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

const WAITING = { ...ADMIN, awaitRestore: true }
const SUPER = { 'DigestAuthenticationProvider.superDigest': generateDigest('super:secret') }
const DISABLED = { 'admin.restore.enabled': false }

test("a tree that has held clients' data never waits for a restore, even if it is empty again", async () => {
  await using server = await ServerFixture.start()
  const client = await server.connect()
  await client.delete('/missing').catch(() => {})
  await using pristine = await server.startOnCopy({ awaitRestore: true })
  await expect(pristine.connect()).rejects.toThrow()

  await client.create('/gone')
  await client.delete('/gone')
  await using used = await server.startOnCopy({ awaitRestore: true })
  await (await used.connect()).create('/served')
})

test.each([
  [SUPER, 'ip', 403],
  [{ ...SUPER, skipACL: 'yes' }, 'digest other:secret', 403],
  [{ ...SUPER, ...DISABLED }, 'ip', 403],
  [{ ...SUPER, ...DISABLED }, 'digest super:secret', 200],
  [DISABLED, 'ip', 503],
  [{}, 'ip', 200],
])('on an empty disk with %j, the awaited restore by "%s" gets the status %i', async (properties, authorization, status) => {
  await using old = await ServerFixture.start(ADMIN)
  const headers = { authorization }
  const body = await (await fetch(`${old.adminUrl}/commands/snapshot`, { headers })).arrayBuffer()
  await using server = await ServerFixture.start({ ...WAITING, ...properties })
  expect((await fetch(`${server.adminUrl}/commands/restore`, { method: 'POST', headers, body })).status).toBe(status)
  // Afterwards the restored root decides.
  const backup = await fetch(`${server.adminUrl}/commands/snapshot?streaming=false`, { headers: { authorization: 'ip' } })
  expect(backup.status).toBe(status)
})

test('a waiting server says so once, and allows neither a backup nor an edit in the console', async () => {
  await using server = await ServerFixture.start({ ...WAITING, ...SUPER })
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  await visitor.post('identity', { user: 'super', password: 'secret' })
  expect(await visitor.post('create', { path: '/a', data: '', isSequential: false })).toMatchObject({ status: 503 })
  const environment = new FakeEnvironment({ TSKEEPER_AUTH: 'digest super:secret' }, server.directory)
  expect(await runCommand(['backup', 'empty', '--admin', server.adminUrl], environment)).toBe(1)
  expect(environment.stderr).toContain('waits for a restore')
  expect(server.logger.text('warn').match(/No client is admitted/g)).toHaveLength(1)
})
