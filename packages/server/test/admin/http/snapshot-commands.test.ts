import { type Acl, Perm, parseAcl } from '@tskeeper/protocol/server'
import { UnusableSnapshotError } from '@tskeeper/storage/snapshot/snapshot-stream-loader'
import { expect, test, vi } from 'vitest'
import { RestoreRefusedError } from '../../../src/admin/backup-control.ts'
import { generateDigest } from '../../../src/security/auth/digest-provider.ts'
import { FakeAdmin, type FakeAdminResponse } from './fake-admin.ts'

const ROOT = { authorization: 'digest root:pw' }
const READ_ONLY = [{ perms: Perm.read, scheme: 'world', id: 'anyone' }]

function errorOf({ status, body }: FakeAdminResponse): [number, string | null] {
  return [status, JSON.parse(body).error]
}

test('a backup is streamed, with its zxid and size in the headers', async () => {
  const { status, headers, body } = await new FakeAdmin().ask('/commands/snapshot', { headers: ROOT })
  expect([status, body]).toEqual([200, 'abc'])
  expect(headers).toEqual({
    last_zxid: '0x72',
    snapshot_size: '3',
    'Content-Type': 'application/octet-stream',
    'Content-Length': '3',
  })
})

test('without streaming the snapshot stays on the server', async () => {
  const { headers, body } = await new FakeAdmin().ask('/commands/snap?streaming=false', { headers: ROOT })
  expect(headers).toMatchObject({ last_zxid: '0x72', snapshot_size: '3', 'Content-Type': 'application/json' })
  expect(body).toBe('{\n  "command" : "snapshot",\n  "error" : null\n}')
})

test.each([
  [{}, 401, 'Auth info is missing for the command'],
  [{ authorization: ' ' }, 401, 'Auth info is missing for the command'],
  [{ authorization: 'digest' }, 401, 'Not authenticated'],
  [{ authorization: 'digest  root:pw' }, 401, 'Not authenticated'],
  [{ authorization: 'x509 root:pw' }, 401, 'Not authenticated'],
  [{ authorization: 'digest guest:pw' }, 403, 'Not authorized'],
  [{ authorization: 'ip' }, 403, 'Not authorized'],
  [{ authorization: 'ip', 'x-forwarded-for': '10.0.0.7' }, 403, 'Not authorized'],
])('%j may neither back up nor restore: %i', async (headers, status, error) => {
  const admin = new FakeAdmin()
  expect(errorOf(await admin.ask('/commands/snapshot', { headers }))).toEqual([status, error])
  expect(errorOf(await admin.ask('/commands/restore', { method: 'POST', headers, body: 'abc' }))).toEqual([status, error])
  expect(admin.data.restored).toEqual([])
})

test('the address that a proxy appends is used if the configuration trusts it', async () => {
  const admin = new FakeAdmin('IPAuthenticationProvider.usexforwardedfor=true\n')
  const statusFrom = async (addresses: string): Promise<number> => {
    const headers = { authorization: 'ip', 'x-forwarded-for': addresses }
    return (await admin.ask('/commands/snapshot', { headers })).status
  }
  expect(await statusFrom('10.0.0.7')).toBe(200)
  // The client forged the first address.
  expect(await statusFrom('10.0.0.7, 10.0.0.1')).toBe(403)
})

test('restore reads the request body and returns its zxid', async () => {
  const admin = new FakeAdmin()
  const { status, body } = await admin.ask('/commands/restore', { method: 'POST', headers: ROOT, body: 'abc' })
  expect([status, body]).toEqual([200, '{\n  "last_zxid" : 114,\n  "command" : "restore",\n  "error" : null\n}'])
  expect(admin.data.restored).toEqual(['abc'])
  expect((await admin.ask('/commands/restore', { headers: ROOT })).status).toBe(405)
})

test('snapshot and restore are rate limited', async () => {
  const admin = new FakeAdmin('admin.rateLimiterIntervalInMS=1000\n')
  let nowMs = 5
  admin.view.monotonicMs = () => nowMs
  const snapshot = async (): Promise<number> => (await admin.ask('/commands/snapshot', { headers: ROOT })).status
  admin.data.failure = new Error('the disk is full')
  expect(errorOf(await admin.ask('/commands/snapshot', { headers: ROOT }))).toEqual([500, 'the disk is full'])
  admin.data.failure = null
  expect(await snapshot()).toBe(429)
  nowMs += 1000
  expect(await snapshot()).toBe(200)
  nowMs += 999
  expect(await snapshot()).toBe(429)
  expect((await admin.ask('/commands/restore', { method: 'POST', headers: ROOT })).status).toBe(200)
  const { snapshots } = admin.view.metrics
  expect([snapshots.adminSnapshotErrors, snapshots.adminSnapshotsRateLimited]).toEqual([1, 2])
})

test('snapshot and restore can be disabled, and a snapshot that could not be restored is refused', async () => {
  const admin = new FakeAdmin('admin.snapshot.enabled=false\nadmin.restore.enabled=false\n')
  expect((await admin.ask('/commands/snapshot', { headers: ROOT })).status).toBe(503)
  expect((await admin.ask('/commands/restore', { method: 'POST', headers: ROOT })).status).toBe(503)
  const unsealed = new FakeAdmin('serializeLastProcessedZxid.enabled=false\n')
  expect((await unsealed.ask('/commands/snapshot', { headers: ROOT })).status).toBe(500)
})

test('a body that is not a snapshot is refused with the reason', async () => {
  const admin = new FakeAdmin()
  admin.data.failure = new UnusableSnapshotError('the seal is wrong')
  expect(errorOf(await admin.ask('/commands/restore', { method: 'POST', headers: ROOT, body: 'x' }))).toEqual([
    500,
    'this is no snapshot that can be used: the seal is wrong',
  ])
  expect(admin.view.metrics.snapshots.adminRestoreErrors).toBe(1)
})

test.each([409, 503] as const)('a restore that is refused with %i does not count against the rate limit', async (status) => {
  const admin = new FakeAdmin('admin.rateLimiterIntervalInMS=1000\n')
  const bring = (): Promise<FakeAdminResponse> => admin.ask('/commands/restore', { method: 'POST', headers: ROOT, body: 'abc' })
  admin.data.failure = new RestoreRefusedError(status, 'not now')
  expect(errorOf(await bring())).toEqual([status, 'not now'])
  admin.data.failure = null
  expect((await bring()).status).toBe(200)
  expect((await bring()).status).toBe(429)
})

test('snapshot and restore return an error status while the server is not serving', async () => {
  const admin = new FakeAdmin()
  admin.view.servingState = 'not serving'
  expect((await admin.ask('/commands/snapshot', { headers: ROOT })).status).toBe(503)
  expect((await admin.ask('/commands/restore', { method: 'POST', headers: ROOT })).status).toBe(503)
})

test('the restore forecast needs the permission to restore', async () => {
  const admin = new FakeAdmin()
  expect((await admin.ask('/commands/restore?forecast=true')).status).toBe(401)
  const { status, body } = await admin.ask('/commands/restore?forecast=true', { headers: ROOT })
  expect([status, JSON.parse(body)]).toEqual([
    200,
    expect.objectContaining({ restored_at: 0x1ffffffff, session_ids: ['0x1', '0xffffffffffffffff'], has_quorum: true }),
  ])
})

test('a download stops before its next chunk when the permission is revoked', async () => {
  const admin = new FakeAdmin()
  const file = await admin.data.takeSnapshot()
  let takenCount = 0
  admin.data.takeSnapshot = async () => ({
    ...file,
    async *read() {
      for (; takenCount < 3; takenCount++) {
        if (takenCount === 1) admin.tree.setAcl('/', READ_ONLY)
        yield new Uint8Array(1)
      }
    },
  })
  await expect(admin.ask('/commands/snapshot', { headers: ROOT })).rejects.toThrow('no longer has all permissions')
  expect(takenCount).toBe(1)
})

test.each([
  ['in the middle', ['c']],
  ['after the last byte', []],
])('nothing is restored if the permission is revoked %s of the upload', async (_, rest) => {
  const admin = new FakeAdmin()
  async function* upload(): AsyncGenerator<string> {
    yield 'ab'
    admin.tree.setAcl('/', READ_ONLY)
    yield* rest
  }
  const answer = await admin.ask('/commands/restore', { method: 'POST', headers: ROOT, body: upload() })
  expect(errorOf(answer)).toEqual([403, 'the caller no longer has all permissions on /'])
  expect(admin.data.restored).toEqual([])
})

const STRANGER = { authorization: 'ip' }
const OPEN = 'world:anyone:cdrwa'
const APP = `digest:${generateDigest('app:pw')}:cdrwa`
const aclOf = (text: string): Acl[] => text.split(',').flatMap((entry) => parseAcl(entry) ?? [])

/** A server with an open root, and nodes with these ACLs. */
function withOpenRoot(nodes: Record<string, string> = {}, lines = ''): FakeAdmin {
  const admin = new FakeAdmin(lines)
  admin.tree.database.createReservedNodes()
  admin.tree.setAcl('/', aclOf(OPEN))
  for (const [path, acl] of Object.entries(nodes)) {
    if (admin.tree.database.find(path) === 0) admin.tree.add(path)
    admin.tree.setAcl(path, aclOf(acl))
  }
  return admin
}

async function statuses(admin: FakeAdmin, authorization = 'ip'): Promise<number[]> {
  const headers = { authorization }
  const download = await admin.ask('/commands/snapshot', { headers })
  return [download.status, (await admin.ask('/commands/restore', { method: 'POST', headers, body: 'abc' })).status]
}

test.each<[Record<string, string>, string, number, number]>([
  [{}, 'ip', 200, 200],
  [{ '/a': `${OPEN},${APP}` }, 'ip', 200, 200],
  [{ '/a': OPEN, '/a/b': APP }, 'ip', 403, 403],
  [{ '/a': APP }, 'digest other:pw', 403, 403],
  [{ '/a': APP }, 'digest app:pw', 200, 200],
  [{ '/a': APP }, 'digest super:pw', 200, 200],
  [{ '/a': APP, '/b': 'sasl:kafka:cdrwa' }, 'digest app:pw', 403, 403],
  [{ '/a': `world:anyone:r,${APP}` }, 'ip', 403, 403],
  [{ '/a': 'world:anyone:r,sasl:kafka:cdrwa' }, 'ip', 200, 403],
  [{ '/a': 'world:anyone:cdwa' }, 'ip', 403, 403],
  ...['r', 'drwa', 'crwa', 'cdra', 'cdrw'].map((perms): [Record<string, string>, string, number, number] => [
    { '/a': `world:anyone:${perms}` },
    'ip',
    200,
    403,
  ]),
  [{ '/zookeeper/replaced-1': 'world:anyone:r' }, 'ip', 200, 200],
  [{ '/zookeeper/quota': APP }, 'ip', 403, 200],
  [{ '/zookeeper/quota': APP, '/zookeepers': APP }, 'ip', 403, 403],
  [{ '/a': APP, '/': `${OPEN},ip:127.0.0.1:cdrwa` }, 'ip', 403, 403],
  [{ '/a': APP, '/': `${OPEN},ip:127.0.0.1:r` }, 'ip', 403, 403],
  [{ '/a': APP, '/': `${OPEN},ip:10.0.0.7:cdrwa` }, 'ip', 403, 403],
  [{ '/a': APP, '/': 'world:anyone:r,ip:127.0.0.1:cdwa' }, 'ip', 403, 403],
])('with an open root and %j, "%s" gets %i for a backup and %i for a restore', async (nodes, login, ...expected) => {
  expect(await statuses(withOpenRoot(nodes), login)).toEqual(expected)
})

test('with skipACL no node is closed', async () => {
  expect(await statuses(withOpenRoot({ '/a': APP }, 'skipACL=yes'))).toEqual([200, 200])
})

test.each([
  ['ip', 'ip:127.0.0.1:cdrwa'],
  ['ip', 'ip:127.0.0.0/8:cdrwa'],
  ['digest job:pw', `digest:${generateDigest('job:pw')}:cdrwa`],
])('no ACL of the root opens a closed node to "%s" as %s', async (login, entry) => {
  for (const root of [entry, `${OPEN},${entry}`, `world:anyone:r,${entry}`]) {
    expect(await statuses(withOpenRoot({ '/a': APP, '/': root }), login)).toEqual([403, 403])
    expect(await statuses(withOpenRoot({ '/a': APP, '/': root }), 'digest super:pw')).toEqual([200, 200])
    expect(await statuses(withOpenRoot({ '/a': `${APP},${entry}`, '/b': OPEN, '/': root }), login)).toEqual([200, 200])
  }
})

test('a job that the root names needs no login that clients need, but the permissions on each node', async () => {
  const lines = 'enforce.auth.enabled=true\nenforce.auth.schemes=digest\n'
  const root = 'ip:127.0.0.1:cdrwa'
  expect(await statuses(withOpenRoot({ '/a': OPEN }, lines))).toEqual([401, 401])
  expect(await statuses(withOpenRoot({ '/a': OPEN, '/': root }, lines))).toEqual([200, 200])
  expect(await statuses(withOpenRoot({ '/a': APP, '/': root }, lines))).toEqual([403, 403])
})

test("refusals and forecasts name the super user but no node or ACL, and do not use up the job's turn", async () => {
  const admin = withOpenRoot({ '/secret': APP })
  const forecast = async (command: string, headers = STRANGER): Promise<unknown> =>
    JSON.parse((await admin.ask(`/commands/${command}?forecast=true`, { headers })).body).refusal
  const [, error] = errorOf(await admin.ask('/commands/snapshot', { headers: STRANGER }))
  expect(await forecast('snapshot')).toBe(error)
  for (const text of [error, await forecast('restore')]) {
    expect(text).toContain('superDigest')
    expect(text).not.toMatch(/secret|setAcl/)
  }
  expect(await forecast('snapshot', { authorization: 'digest super:pw' })).toBeNull()
  expect(await statuses(admin, 'digest super:pw')).toEqual([200, 200])
})

test('a closed node that exists only while the snapshot is written prevents the download', async () => {
  const admin = withOpenRoot()
  const file = await admin.data.takeSnapshot()
  const close = vi.fn()
  admin.data.takeSnapshot = async () => {
    admin.tree.add('/brief', { acl: aclOf(APP) }).delete('/brief')
    return { ...file, close }
  }
  expect((await admin.ask('/commands/snapshot', { headers: STRANGER })).status).toBe(403)
  expect([close.mock.calls.length, admin.tree.database.acls.insertListeners.size]).toEqual([1, 0])
})

test('a node that is closed during a transfer ends it', async () => {
  const admin = withOpenRoot({ '/a': OPEN })
  async function* upload(): AsyncGenerator<string> {
    yield 'ab'
    // The config node has this ACL already, so the table gains no list.
    admin.tree.setAcl('/a', READ_ONLY)
  }
  expect((await admin.ask('/commands/restore', { method: 'POST', headers: STRANGER, body: upload() })).status).toBe(403)
  expect(admin.data.restored).toEqual([])
  const file = await admin.data.takeSnapshot()
  admin.data.takeSnapshot = async () => ({
    ...file,
    async *read() {
      yield new Uint8Array(1)
      admin.tree.setAcl('/a', aclOf(APP))
      yield new Uint8Array(1)
    },
  })
  await expect(admin.ask('/commands/snapshot', { headers: STRANGER })).rejects.toThrow('may not read some of them')
})

test('many distinct ACLs are checked in slices, and only once for a download', async () => {
  const admin = withOpenRoot()
  for (let index = 0; index < 5000; index++) admin.tree.add(`/${index}`, { acl: aclOf(`world:anyone:r,sasl:u${index}:cdrwa`) })
  const pause = vi.spyOn(admin.context.scheduler, 'pause')
  expect((await admin.ask('/commands/snapshot', { headers: STRANGER })).status).toBe(200)
  expect(pause).toHaveBeenCalledTimes(3)
})
