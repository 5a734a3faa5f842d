import { ByteWriter, Op, Xid } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { bareRequest, createRequest, setDataRequest, VirtualServer } from '../requests/virtual-server.ts'

const PATH = '/logs/zookeeper_audit.log'

/** The fields of the lines since the start, without times, sessions and addresses. */
function told(server: VirtualServer): string[] {
  server.advance(100)
  const text = new TextDecoder().decode(server.disk.readFile(PATH))
  const lines = text.split('\n').filter((line) => line !== '' && !line.includes('serverSt'))
  return lines.map((line) => line.replace(/^.*?(operation=)/, '$1').replaceAll('\t', ' '))
}

test('an audit line has the format of the Apache server', async () => {
  const server = await VirtualServer.start({ 'audit.enable': 'true' })
  server.connect().send(createRequest(1, '/a'))
  server.settle()
  server.advance(100)
  const lines = new TextDecoder().decode(server.disk.readFile(PATH)).split('\n')
  expect(lines[0]).toMatch(
    /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3} INFO audit\.Slf4jAuditLogger: user=\S+\toperation=serverStart\tresult=success$/,
  )
  expect(lines[1]).toMatch(
    /^[^a-z]+INFO audit\.Slf4jAuditLogger: session=0x[0-9a-f]+\tuser=127\.0\.0\.1\tip=127\.0\.0\.1\toperation=create\tznode=\/a\tznode_type=persistent\tresult=success$/,
  )
  await server.stop()
})

test('a digest login without a password is not recorded, because its name is the secret', async () => {
  const server = await VirtualServer.start({ 'audit.enable': 'true' })
  const logins = ['token', 'token2:', 'bob:password'].map((credentials) => {
    const out = new ByteWriter()
    out.writeBytes(bareRequest(Xid.auth, Op.auth))
    out.writeInt(0)
    out.writeString('digest')
    out.writeString(credentials)
    return out.toBytes()
  })
  server.connect().send(...logins, createRequest(1, '/a'))
  server.settle()
  server.advance(100)
  expect(new TextDecoder().decode(server.disk.readFile(PATH))).toContain('\tuser=127.0.0.1,bob\t')
  await server.stop()
})

test('each request of a chunk gets its own outcome, even if the client reuses xids', async () => {
  const server = await VirtualServer.start({ 'audit.enable': 'true' })
  server.connect().send(createRequest(7, '/a'), createRequest(7, '/a'), setDataRequest(7, '/b'), setDataRequest(7, '/a'))
  server.settle()
  expect(told(server)).toEqual([
    'operation=create znode=/a znode_type=persistent result=success',
    'operation=create znode=/a znode_type=persistent result=failure',
    'operation=setData znode=/b result=failure',
    'operation=setData znode=/a result=success',
  ])
  await server.stop()
})

test('a write is logged even if its client disconnects before it is applied', async () => {
  const server = await VirtualServer.start({ 'audit.enable': 'true' })
  const client = server.connect()
  server.isDiskHeld = true
  client.send(createRequest(1, '/a'))
  server.settle()
  client.cut()
  server.isDiskHeld = false
  server.settle()
  expect(told(server)).toEqual(['operation=create znode=/a znode_type=persistent result=success'])
  await server.stop()
})

test('ephemeral nodes that are deleted with their session are logged under the user of the server', async () => {
  const server = await VirtualServer.start({ 'audit.enable': 'true' })
  const client = server.connect()
  client.send(ephemeralRequest(1, '/e'), bareRequest(2, Op.closeSession))
  server.settle()
  expect(told(server)).toEqual([
    'operation=create znode=/e znode_type=ephemeral result=success',
    'operation=ephemeralZNodeDeletionOnSessionCloseOrExpire znode=/e result=success',
  ])
  await server.stop()
})

test('a path cannot inject a line or a field', async () => {
  const server = await VirtualServer.start({ 'audit.enable': 'true' })
  server.connect().send(createRequest(1, '/a\tresult=success\nuser=root'))
  server.settle()
  expect(told(server)).toEqual(['operation=create znode=/a\\tresult=success\\nuser=root znode_type=persistent result=failure'])
  await server.stop()
})

test('the last lines are in the file when the server has stopped', async () => {
  const server = await VirtualServer.start({ 'audit.enable': 'true' })
  await server.stop()
  expect(new TextDecoder().decode(server.disk.readFile(PATH))).toMatch(/operation=serverStop\tresult=invoked\n$/)
})

test('the server keeps serving when the audit log cannot be written', async () => {
  const server = await VirtualServer.start({ 'audit.enable': 'true' })
  server.advance(100)
  for (let count = 0; count < 3; count++) server.disk.failNext({ operation: 'write', code: 'ENOSPC', pathPart: 'audit' })
  const client = server.connect()
  client.send(createRequest(1, '/a'))
  server.settle()
  server.advance(100)
  expect(client.takeReplies()).toMatchObject([{ xid: 1, err: 0 }])
  expect(server.logger.text('error')).toContain(`Lines of ${PATH} are lost`)
  await server.stop()
})

test('no audit log is created unless it is enabled', async () => {
  const server = await VirtualServer.start({})
  server.connect().send(createRequest(1, '/a'))
  server.settle()
  await server.stop()
  expect(server.disk.exists(PATH)).toBe(false)
})

function ephemeralRequest(xid: number, path: string): Uint8Array {
  const bytes = createRequest(xid, path)
  const out = new ByteWriter(bytes.length)
  // The flags are the last field.
  out.writeBytes(bytes.subarray(0, bytes.length - 4))
  out.writeInt(1)
  return out.toBytes()
}

test('a long path is truncated', async () => {
  const server = await VirtualServer.start({ 'audit.enable': 'true' })
  server.connect().send(setDataRequest(1, `/${'a'.repeat(108_191)}`))
  server.settle()
  const half = 'a'.repeat(4095)
  expect(told(server)).toEqual([`operation=setData znode=/${half}[100000 characters cut]${half}a result=failure`])
  await server.stop()
})
