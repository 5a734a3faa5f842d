// Tests how `create`, `set` and similar commands read their arguments and files.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { ServerFixture } from '../server-fixture.ts'
import { ShellStage } from '../shell-stage.ts'

const folder = mkdtempSync(join(tmpdir(), 'tskeeper-words-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

async function shellOf(server: ServerFixture): Promise<ShellStage> {
  return ShellStage.connect(`127.0.0.1:${server.port}`, { workingDirectory: folder })
}

test('surplus arguments are refused, and nothing is changed', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  await stage.enter('create /x old')
  const refused = [
    ['set /x new 7', 'set takes one word of data, not 2: new 7. Nothing was changed. For version 7 put -v 7 before the path. '],
    [
      'setData /x hello big world',
      'set takes one word of data, not 3: hello big world. Nothing was changed. Data with spaces needs quotes: ',
    ],
    ['set /x {"a": 1}', `quotes: '{"a": 1}'`],
    ['create /y a world:anyone:r b', 'Unexpected word: b. Nothing was changed. '],
    ['setAcl /x world:anyone:r 0', 'Unexpected word: 0. Nothing was changed. '],
    ['delete /x 0 1', 'Unexpected word: 1. Nothing was changed. '],
    ['deleteall /x /y', 'Unexpected word: /y. Nothing was changed. '],
    ['addauth digest bob:my password', 'addauth takes 2 words, not 3: a password with spaces needs quotes'],
    ['set /x caf\uFFFD', 'The data is not UTF-8. Nothing was changed. '],
    ['create /caf\uFFFD', 'The path is not UTF-8. Nothing was changed. '],
  ] as const
  for (const [line, problem] of refused) {
    const { out, err, exitCode } = await stage.enter(line)
    expect([out, exitCode], line).toEqual(['', 1])
    expect(err).toContain(problem)
  }
  expect(await stage.ask('get /x')).toBe('old\n')
  expect(await stage.ask('getAcl /x')).toBe("'world,'anyone\n: cdrwa\n")
  expect(await stage.ask('ls /')).toBe('[x, zookeeper]\n')
})

test('create -p creates missing parents, even if the given ACL forbids creating children', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  expect((await stage.enter('create -p /a/b/c data')).err).toBe('Created /a/b/c\n')
  expect((await stage.enter('create -p -s /a/q/n-')).err).toBe('Created /a/q/n-0000000000\n')
  expect((await stage.enter('create -p /r/b/c data world:anyone:r')).err).toBe('Created /r/b/c\n')
  for (const path of ['/r', '/r/b', '/r/b/c']) expect(await stage.ask(`getAcl ${path}`)).toBe("'world,'anyone\n: r\n")
  expect((await stage.enter('create -p /a/b/c data')).err).toBe('Node already exists: /a/b/c\n')
})

test('data comes from a file, byte for byte', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  writeFileSync(join(folder, 'bytes'), Uint8Array.of(0, 0xe9, 10))
  writeFileSync(join(folder, 'base64'), 'AOkK\n')
  expect((await stage.enter('create -file bytes /n world:anyone:cdrw')).exitCode).toBe(0)
  expect(await stage.ask('get -b /n')).toBe('AOkK\n')
  expect(await stage.ask('getAcl /n')).toContain(': cdrw\n')
  await stage.enter('set /n x')
  expect((await stage.enter('set /n -b -file base64')).exitCode).toBe(0)
  expect(await stage.ask('get -b /n')).toBe('AOkK\n')
  expect((await stage.enter('set /n x -file bytes')).err).toContain('Unexpected word: x')
  expect((await stage.enter('set /n -file missing')).err).toMatch(/^ENOENT: no such file/)
  expect((await stage.enter('set /n -file -')).err).toMatch(/^The shell is reading its commands from standard input/)
  expect(await stage.ask('get -b /n')).toBe('AOkK\n')
})

test('a comment after a command is ignored, but # is text where a command expects free text', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  const stored = [
    ['create /x # no data', 'null'],
    ["set /x live   # it's on since the launch, -v 7 --json", 'live'],
    ['setData /x #fff # white', '#fff'],
    ['set /x #', '#'],
    ['set -v 3 /x "a # b" #remark', 'a # b'],
    ['set /x # -v 4', '#'],
    ['# set /x never', '#'],
  ] as const
  for (const [line, data] of stored) {
    expect(await stage.enter(line), line).toMatchObject({ out: '', exitCode: 0 })
    expect(await stage.ask('get /x # no watch'), line).toBe(`${data}\n`)
  }
  await stage.enter('create /y # world:anyone:r # closed')
  expect(await stage.ask('get /y')).toBe('#\n')
  expect(await stage.ask('getAcl /y')).toBe("'world,'anyone\n: r\n")
  for (const line of ['addauth digest #bob:pw # a login', 'setAcl /x world:anyone:r # closed', 'deleteall /y # left over'])
    expect(await stage.ask(line), line).toBe('')
  expect(await stage.ask('whoami')).toContain('#bob')
  expect(await stage.ask('getAcl /x')).toBe("'world,'anyone\n: r\n")
  expect(await stage.ask('ls / # the rest')).toBe('[x, zookeeper]\n')
  expect((await stage.enter('set /x a "#" b')).err).toContain('set takes one word of data')
})

test('reconfig -file refuses a member under a misspelt key', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  writeFileSync(join(folder, 'members'), '\uFEFFserver.1=a:2888:3888;2181\r\nsever.2=b:2888:3888;2181\r\n', 'utf16le')
  expect((await stage.enter('reconfig -file members')).err).toMatch(/^members, line 2: the line of a member starts with server/)
})

test('comments in the style of other languages are ignored, too', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  await stage.enter('create /x // no data')
  const remarks = ['// a remark', '//remark', '; remark -v 9', ';', '/* remark */', '-- a remark', 'REM remark', ':: remark']
  for (const [index, remark] of remarks.entries()) {
    expect(await stage.enter(`set /x ${index} ${remark}`), remark).toMatchObject({ err: '', exitCode: 0 })
    expect(await stage.ask('get /x')).toBe(`${index}\n`)
  }
  for (const data of ['//host/share', ';', 'rem']) {
    await stage.enter(`set /x ${data} ;`)
    expect(await stage.ask('get /x')).toBe(`${data}\n`)
  }
  await stage.enter('create /y data -- world:anyone:r')
  expect(await stage.ask('getAcl /y')).toBe("'world,'anyone\n: r\n")
  expect((await stage.enter('delete /x -- 99')).exitCode).toBe(1)
  expect((await stage.enter('set /x # remark')).err).toContain('set takes one word of data')
})

test('reconfig -file refuses every line that resembles a member, and import an empty ACL', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  const errorOf = async (command: string, text: string): Promise<string> => {
    writeFileSync(join(folder, 'file'), text)
    return (await stage.enter(command)).err
  }
  const others = 'server.1=a:1:2\nclientPortAddress=2001:0:1::1\n# server.4=d:1:2\n'
  for (const line of ['"server.3=c:1:2" ', 'sever.3 c:1:2', 'sever.3=c:1:2 # new', 'c:1:2', 'export server.3=c:1:2'])
    expect(await errorOf('reconfig -file file', others + line), line).toMatch(/^file, line 4: the line of a member/)
  expect(await errorOf('import file /i', '{"path":"/","data":"a","acl":[]}\n')).toContain('acl must be a list with an entry')
  expect(await stage.ask('ls /')).toBe('[zookeeper]\n')
})
