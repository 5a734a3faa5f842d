// `tskeeper member` on real processes, whose files come from `tskeeper init`.

import { once } from 'node:events'
import { appendFileSync, cpSync, existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect, createServer, Socket } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { TLSSocket } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { parseEnv } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { createServerDirectory, freePort, launchServer, removeServerDirectory } from '../../support/server-process.ts'

async function setUp(count: number, edit = (text: string) => text) {
  const directory = createServerDirectory('member')
  const servers = new Map()
  onTestFinished(async () => {
    await Promise.all([...servers.values()].map((server) => server.kill()))
    removeServerDirectory(directory)
  })
  const variables: Record<string, string | undefined> = {}
  const run = async (line: string, more = {}) => {
    const environment = new FakeEnvironment({ ...variables, ...more }, directory)
    environment.sleep = sleep
    // By default a command outwaits the test, which would then fail without saying what it waited for.
    const timeout = line.startsWith('member ') && !line.includes('--timeout') ? ['--timeout', '60'] : []
    const code = await runCommand([...line.split(' '), ...timeout], environment)
    return { code, text: environment.stdout + environment.stderr, stdout: environment.stdout }
  }
  const json = async (line: string, more = {}) => {
    const { code, text, stdout } = await run(`${line} --json`, more)
    expect(code, text).toBe(0)
    return JSON.parse(stdout)
  }
  const ports = await Promise.all(Array.from({ length: 20 }, freePort))
  const address = (slot: number) => `127.0.0.1:${ports.slice(4 * slot - 4, 4 * slot).join(':')}`
  const ids = Array.from({ length: count }, (_, index) => index + 1)
  await json(`init . --members ${ids.map(address).join()}`)
  Object.assign(variables, parseEnv(readFileSync(join(directory, 'admin.env'), 'utf8')))
  const path = (name: string) => join(directory, name)
  const read = (name: string) => readFileSync(path(name), 'utf8')
  cpSync(path('server-1/zoo.cfg'), path('first.cfg'))
  for (const id of ids) writeFileSync(path(`server-${id}/zoo.cfg`), edit(read(`server-${id}/zoo.cfg`)))
  const launch = async (folder: string, slot: number, environment = {}) => {
    const port = ports[4 * slot - 4] ?? 0
    servers.set(slot, await launchServer({ target: 'ours', directory: path(folder), port, keepsConfig: true, environment }))
  }
  const start = async (environment = {}) => {
    await Promise.all(ids.map((id) => launch(`server-${id}`, id, environment)))
    await json('status --wait')
  }
  const kill = async (slot: number, upCount: number) => {
    await servers.get(slot).kill()
    await vi.waitFor(async () => expect(await json('status')).toMatchObject({ voters: { upCount } }), 30_000)
  }
  return { run, json, address, path, read, launch, start, kill, servers, variables }
}

const golden = (name: string) => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url)).replaceAll('\\', '/')

const refusal = (text: string) => expect.objectContaining({ code: 1, text: expect.stringContaining(text) })

test('add, remove the leader, and replace a member at a new address', { timeout: 120_000 }, async () => {
  const { run, json, address, path, read, launch, start, kill, servers, variables } = await setUp(
    3,
    (text) => `${text}audit.enable=true\n`,
  )
  writeFileSync(path('jaas.conf'), 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_app="secret"; };')
  const flags = { SERVER_JVMFLAGS: `-Djava.security.auth.login.config=${path('jaas.conf')}` }
  await start(flags)

  // Neither an old file, nor a file without the members' flags, nor an old password of the super user is accepted.
  const add = `member add 4 ${address(4)} --config server-1/zoo.cfg`
  expect(await run(`member add 4 ${address(4)} --config first.cfg`, flags)).toEqual(refusal('members in audit.enable'))
  expect(await run(add)).toEqual(refusal('members in java.security.auth.login.config'))
  Object.assign(variables, flags)
  expect(await run(add, { TSKEEPER_AUTH: 'digest super:other' })).toEqual(refusal('does not match'))
  expect(await run(`member add 2 ${address(4)} --config server-1/zoo.cfg`)).toEqual(refusal('The id 2 is taken'))
  expect(existsSync(path('member-4'))).toBe(false)

  // An interrupted run has left half a folder. Until the server runs, it does not become a voter.
  mkdirSync(path('member-4.incomplete'), 0o700)
  writeFileSync(path('member-4.incomplete/zoo.cfg'), 'tickTi')
  expect(await run(`${add} --timeout 0`)).toEqual(refusal('Still waiting for server 4'))
  expect(await json(`${add} --no-wait`)).toMatchObject({ outcome: 'prepared', filesToCopy: [{ path: path('jaas.conf') }] })
  expect((await run(`${add} --no-wait`, { TSKEEPER_AUTH: '' })).text).toContain('needs a login')
  expect(await json('status')).toMatchObject({ voters: { count: 3 } })
  expect(['member-4', 'member-4/zoo.cfg'].map((name) => statSync(path(name)).mode & 0o777)).toEqual([0o700, 0o600])
  expect(read('member-4/zoo.cfg')).not.toContain('dynamicConfigFile')
  expect(await run(`member add 4 ${address(5)} --config server-1/zoo.cfg`)).toEqual(
    refusal('differs in admin.serverPort, server.4'),
  )

  // A server that was started with other settings does not become one either.
  const written = read('member-4/zoo.cfg')
  cpSync(path('member-4'), path('wrong'), { recursive: true })
  writeFileSync(path('wrong/zoo.cfg'), written.replace(/^java.security.*\n/m, '').replace('member-4', 'wrong'))
  await launch('wrong', 4)
  expect(await run(add)).toEqual(refusal('Stop server 4 now'))
  await servers.get(4).kill()

  await launch('member-4', 4)
  expect(await run(add, { TSKEEPER_AUTH: '' })).toEqual(refusal('NO_AUTH'))
  const added = { outcome: 'done', voters: { count: 4, upCount: 4 }, toleratedFailures: 1 }
  expect([await json(add), await json(add)]).toMatchObject([added, added])

  await json('move-leader 3')
  const removed = { outcome: 'done', voters: { count: 3 }, toleratedFailures: 1 }
  expect(await json(`member remove 3 --server ${address(3).split(':', 2).join(':')}`)).toMatchObject(removed)
  await kill(3, 3)
  expect(await json('member remove 3')).toMatchObject(removed)

  const replace = `member replace 2 ${address(5)} --config server-1/zoo.cfg`
  expect(await run(replace)).toEqual(refusal('Server 2 still runs'))
  await kill(2, 2)
  expect(await run('member remove 4')).toEqual(refusal('no quorum, so nothing was changed. First start or replace server 2'))
  expect(await run('member replace 4 --config server-1/zoo.cfg --dir new')).toEqual(refusal('no quorum'))
  const replaced = json(replace)
  await vi.waitFor(() => read('member-2/zoo.cfg'), 30_000)
  await launch('member-2', 5)
  expect(await replaced).toMatchObject({ outcome: 'done', voters: { count: 3, upCount: 3 } })
  // The folders of finished runs do not make a running server the new one.
  expect(await run(replace)).toEqual(refusal('Server 2 still runs'))
  expect(await run('member replace 4 --config server-1/zoo.cfg')).toEqual(refusal('Server 4 still runs'))

  // The old machine boots again: first with its own list, and then with the new one, as if it had learnt that from a member.
  const logs = () => [1, 4].map((slot) => servers.get(slot).log()).join()
  await launch('server-2', 2)
  await vi.waitFor(() => expect(logs()).toMatch(/it is the machine at 127\.0\.0\.1:\d+, which was replaced by/), 30_000)
  expect(await json('status')).toMatchObject({ voters: { upCount: 3 } })
  expect(servers.get(2).log()).not.toContain('FOLLOWING')
  await servers.get(2).kill()
  await kill(5, 2)
  rmSync(path('member-2/data'), { recursive: true })
  cpSync(path('server-2/data'), path('member-2/data'), { recursive: true })
  await launch('member-2', 5)
  await vi.waitFor(() => expect(logs()).toContain('its disk is from before server 2 was replaced'), 30_000)
  expect(await json('status')).toMatchObject({ voters: { upCount: 2 } })
})

test('remove reports success only after a later transaction, also with local sessions', { timeout: 60_000 }, async () => {
  const { json, address, start } = await setUp(3, (text) => `${text}localSessionsEnabled=true\n`)
  await start()
  await json('move-leader 1')
  const lastZxid = async () => {
    const answer = await connect(Number(address(1).split(':')[1]), '127.0.0.1')
      .end('srvr')
      .toArray()
    return Number(/Zxid: (\w+)/.exec(answer.join(''))?.[1])
  }
  const before = await lastZxid()

  await json('member remove 3')
  expect(await lastZxid()).toBe(before + 2)
  // A second run cannot know how far the first one got. It needs no permission.
  await json('member remove 3', { TSKEEPER_AUTH: '' })
  expect(await lastZxid()).toBe(before + 3)
})

test('remove works if the leader serves no clients, but not for the last member that does', { timeout: 120_000 }, async () => {
  const { run, json, start, kill } = await setUp(3, (text) => `${text}leaderServes=no\n`)
  await start()
  await json('move-leader 3')
  expect(await json('member remove 2')).toMatchObject({ outcome: 'done', voters: { count: 2 } })
  await kill(2, 2)
  expect(await run('member remove 1')).toEqual(refusal('no server granted a session'))
})

test('a member moves to a new address with its disk', { timeout: 60_000 }, async () => {
  const { run, json, address, path, launch, start, kill } = await setUp(3)
  await start()
  expect((await run('shell create /moved')).code).toBe(0)
  await kill(3, 2)
  const warning = (await run('member replace 3 --config server-1/zoo.cfg --dir same --no-wait')).text
  expect(warning).toContain('at the same address, the members cannot tell the old machine of server 3 from the new one')
  const replace = `member replace 3 ${address(4)} --config server-1/zoo.cfg`
  await json(`${replace} --no-wait`)
  rmSync(path('member-3/data'), { recursive: true })
  cpSync(path('server-3/data'), path('member-3/data'), { recursive: true })
  await launch('member-3', 4)
  expect(await json(replace)).toMatchObject({ outcome: 'done', voters: { upCount: 3 } })
})

test('an archive is added, reported when it stops, and never becomes a voter', { timeout: 180_000 }, async () => {
  const { run, json, address, path, read, launch, start, servers } = await setUp(1)
  await start()
  const add = `member add 2 ${address(2)} --config server-1/zoo.cfg`
  expect(await run(`${add} --retain 3d`)).toEqual(refusal('needs --archive'))
  expect(await run(`${add} --archive --retain 3`)).toEqual(refusal('as in --retain 30d, not 3'))
  expect(await json(`${add} --archive --retain 36h --no-wait`)).toMatchObject({ outcome: 'prepared' })
  expect(read('member-2/zoo.cfg')).toMatch(/^history.retain=36h$/m)
  await launch('member-2', 2)
  const added = { outcome: 'done', voters: { count: 1 } }
  expect([await json(`${add} --archive --retain 36h`), await json(`${add} --archive`)]).toMatchObject([added, added])
  expect((await run(`${add} --archive --retain 9d`)).text).toContain('--retain changes no existing zoo.cfg')
  expect([(await json(`${add} --archive --dir again`)).folder, existsSync(path('again'))]).toEqual([null, false])
  expect(await run(add)).toEqual(refusal('Server 2 is an archive'))
  expect(await json('status --wait')).toMatchObject({ members: [{ id: 1 }], archives: [{ id: 2, isUp: true, problem: null }] })
  expect((await run('doctor')).text).not.toMatch(/server 2/i)
  expect((await run('doctor --config member-2/zoo.cfg')).text).not.toMatch(/peerType|is an archive/)
  const metricsOf = async (slot: number) => (await fetch(`http://127.0.0.1:${address(slot).split(':')[4]}/metrics`)).text()
  expect(await metricsOf(1)).toMatch(/^archive_lag_time\{key="2"/m)
  expect(await metricsOf(2)).toMatch(/^archive 1/m)

  await run('shell create /first')
  // After a slow search of its files, the archive reuses the result for up to a minute.
  await vi.waitFor(
    async () => expect((await run('status')).text).toMatch(/^Archive 2: Its oldest restorable moment is \d/m),
    90_000,
  )
  expect((await run('doctor')).text).toMatch(/^Archive 2: Its oldest restorable moment is \d/m)
  for (const slot of [1, 2])
    expect(await metricsOf(slot)).toMatch(/^archive_gaps\{key="2",?\} 0.*^oldest_restorable_time\{key="2"/ms)
  await vi.waitFor(async () => expect(await json('status')).toMatchObject({ archives: [{ lag: 0 }] }), 30_000)
  await servers.get(2).kill()
  await run('shell create /a')
  const { code, text } = await run('status --wait --timeout 0')
  expect([code, text]).toEqual([0, expect.stringMatching(/^2 +127.0.0.1 +archive, absent +- +3 /m)])
  expect((await run('doctor')).text).toContain('Server 2 is an archive. The leader is not in contact with it.')
  expect((await run(`${add} --archive --retain 9d --no-wait`)).text).toContain('--retain changes no existing zoo.cfg')
  expect(await json(`${add} --archive --retain 9d --dir again --no-wait`)).toMatchObject({ folder: path('again') })
  expect(read('again/zoo.cfg')).toMatch(/^history.retain=9d$/m)
  expect(await json('member remove 2')).toMatchObject(added)
  expect((await run('member remove 2 --config first.cfg')).text).toContain('ignores --config')
})

test('one voter becomes two, and the last one stays', { timeout: 60_000 }, async () => {
  const { run, json, address, launch, start } = await setUp(1)
  await start()
  expect(await run('member remove 1')).toEqual(refusal('last voter'))
  const add = `member add 2 ${address(2)} --config server-1/zoo.cfg`
  await json(`${add} --no-wait`)
  await launch('member-2', 2)
  expect((await run(add)).text).toContain('The ensemble has 2 voters, and tolerates 0 failures.')
  expect(await json('member remove 2')).toMatchObject({ voters: { count: 1 } })
})

test('a new member keeps the flags in the script next to the file, or the command warns', { timeout: 60_000 }, async () => {
  const { run, json, address, path, read, start } = await setUp(1)
  const flags = '-Djute.maxbuffer=5000000 -Dzookeeper.acceptLoss=0x0-0x3'
  await start({ SERVER_JVMFLAGS: flags })
  const add = (id: number) => `member add ${id} ${address(id)} --archive --no-wait --config server-1/zoo.cfg`
  writeFileSync(path('server-1/java.env'), '. ./flags.env')
  expect(await run(add(3))).toMatchObject({ code: 0, text: expect.stringContaining('Only a shell can tell') })
  writeFileSync(path('server-1/java.env'), `SERVER_JVMFLAGS="${flags}"`)
  await json(add(2))
  expect(read('member-2/zoo.cfg').match(/^(jute|acceptLoss).*/gm)).toEqual(['jute.maxbuffer=5000000'])
})

test('a new member with a wrong password names it, and is not advised to go on alone', { timeout: 60_000 }, async () => {
  const { run, json, address, path, read, launch, start } = await setUp(1)
  await start()
  writeFileSync(path('wrong.cfg'), read('server-1/zoo.cfg').replace(/^(quorum\.auth\.password=).*/m, '$1another-long-password'))
  const add = `member add 2 ${address(2)} --config wrong.cfg`
  await json(`${add} --no-wait`)
  await launch('member-2', 2)
  const cause = /^(?!.*initialize).*login with server 1 is refused: .*quorum\.auth\.password/s
  const server = `--server ${address(2).split(':', 2).join(':')}`
  for (const line of [`${add} --timeout 1`, `status ${server}`, `doctor ${server}`])
    await expect.poll(async () => (await run(line)).text, { timeout: 15_000 }).toMatch(cause)
})

test('a server whose name is loopback only on its own machine gets no vote', { timeout: 60_000 }, async () => {
  const { run, json, address, path, read, launch, start } = await setUp(1)
  await start()
  const add = `member add 2 ${address(2)} --config server-1/zoo.cfg`
  await json(`${add} --no-wait`)
  // To the new server, server 1 seems to be on another machine, but 0.0.0.0 still leads to this one.
  writeFileSync(
    path('hosts.cjs'),
    `require('node:dns/promises').lookup = async (host) => [{ address: host === '127.1' ? '127.0.0.1' : '0.0.0.0', family: 4 }]`,
  )
  // The short form counts as a name, and needs no name server.
  mkdirSync(path('named'))
  writeFileSync(path('named/zoo.cfg'), read('member-2/zoo.cfg').replace('server.2=127.0.0.1', 'server.2=127.1'))
  await launch('named', 2, { NODE_OPTIONS: `--require ${path('hosts.cjs')}` })
  const cause = 'its name 127.1 resolves to 127.0.0.1 on this machine.'
  expect(await run(add)).toEqual(refusal(`${cause} Map the name`))
  expect(await json('status')).toMatchObject({ voters: { count: 1 } })
  expect(await run(`doctor --server ${address(2).split(':', 2).join(':')}`)).toMatchObject({
    text: expect.stringContaining(cause),
  })
})

test('if the members also have plain ports, the change still uses TLS', { timeout: 60_000 }, async () => {
  const trust = `ssl.trustStore.location=${golden('authority.pem')}`
  const ports = await Promise.all(Array.from({ length: 4 }, freePort))
  const { json, path, start } = await setUp(4, (text) => {
    const listed = text.replace(/^server\.(\d)=.*/gm, (line, id) => `${line};127.0.0.1:${ports[id - 1]}`)
    return `${listed}ssl.keyStore.location=${golden('server.pem')}\n${trust}\nssl.clientAuth=none\n`
  })
  await start()
  // The client reuses its buffers, so each write is examined at once.
  const logins: boolean[] = []
  const original = Reflect.get(Socket.prototype, 'write')
  const write = vi.spyOn(Socket.prototype, 'write').mockImplementation(function (this: Socket, ...args) {
    if (Buffer.from(args[0]).includes('super:')) logins.push(this instanceof TLSSocket)
    return original.apply(this, args)
  })
  onTestFinished(() => write.mockRestore())

  const flags = `-Dzookeeper.${trust}`
  const alias = await json(`member remove 4 --server localhost:${ports[1]}`, { CLIENT_JVMFLAGS: flags })
  expect(alias).toMatchObject({ outcome: 'done' })
  const named = await json(`member remove 3 --server 127.0.0.1:${ports[1]}`, { CLIENT_JVMFLAGS: flags })
  expect(named).toMatchObject({ outcome: 'done' })
  const own = { TSKEEPER_SERVER: undefined, ZOOCFGDIR: path('server-1') }
  const found = await json('member remove 2', { ...own, CLIENT_JVMFLAGS: `${flags} -Dzookeeper.client.secure=true` })
  expect(found).toMatchObject({ outcome: 'done' })
  expect(logins.length).toBeGreaterThanOrEqual(3)
  expect(logins).not.toContain(false)
})

test('a forwarded admin port does not lead the change to another ensemble', { timeout: 60_000 }, async () => {
  const meant = await setUp(2)
  const digest = /.*superDigest.*/
  const other = await setUp(2, (text) => text.replace(digest, digest.exec(meant.read('first.cfg'))?.[0] ?? ''))
  await Promise.all([meant.start(), other.start()])
  // On 127.0.0.2, the admin port leads to the intended server, and the number of its client port to another one.
  const [, client, , , admin] = meant.address(1).split(':').map(Number)
  for (const [from, to = 0] of [
    [admin, admin],
    [client, Number(other.address(1).split(':')[1])],
  ]) {
    const tunnel = createServer((socket) => pipeline(socket, connect(to, '127.0.0.1'), socket, () => undefined))
    onTestFinished(() => void tunnel.close())
    await once(tunnel.listen(from, '127.0.0.2'), 'listening')
  }
  const result = await meant.run(`member remove 2 --admin 127.0.0.2:${admin} --timeout 2`)
  expect(await other.json('status')).toMatchObject({ voters: { count: 2 } })
  expect(result).toMatchObject({ code: 0, text: expect.stringContaining('has 1 voter') })
})

test('a change with TLS settings uses a plain session only if they say so', { timeout: 60_000 }, async () => {
  const { run, address, start } = await setUp(
    2,
    (text) => `${text}admin.portUnification=true\nssl.quorum.keyStore.location=${golden('server.pem')}\n`,
  )
  await start()
  const trust = `-Dzookeeper.ssl.trustStore.location=${golden('authority.pem')}`
  const remove = `member remove 2 --admin https://127.0.0.1:${address(1).split(':')[4]}`
  for (const variables of [{ CLIENT_JVMFLAGS: trust }, { JVMFLAGS: trust }])
    expect(await run(remove, variables)).toMatchObject({
      code: 1,
      text: expect.stringContaining('zookeeper.client.secure=false'),
    })
  expect(await run(remove, { CLIENT_JVMFLAGS: `${trust} -Dzookeeper.client.secure=false` })).toMatchObject({ code: 0 })
})

test('a host that Kerberos would refuse is listed as an observer first', { timeout: 60_000 }, async () => {
  const { json, address, launch, start } = await setUp(2, (text) => `${text}quorum.auth.kerberos.servicePrincipal=zk/_HOST\n`)
  await start()
  const add = `member add 3 ${address(3)} --config server-1/zoo.cfg`
  await json(`${add} --no-wait`)
  expect(await json('status')).toMatchObject({ voters: { count: 2 }, members: { length: 3 } })
  await launch('member-3', 3)
  expect(await json(add)).toMatchObject({ outcome: 'done', voters: { count: 3, upCount: 3 } })
})

test('without reconfigEnabled it prints the steps, and then checks them', { timeout: 120_000 }, async () => {
  const { run, json, address, path, read, launch, start, kill, servers } = await setUp(3, (text) =>
    text.replace('reconfigEnabled=true', ''),
  )
  await start()
  expect((await run('member remove 3')).text).toMatch(
    /remove the line server\.3 from .*\n.*in the order [12], [12]\..*\n.*\n.*will have 2 voters/,
  )

  await kill(3, 2)
  const replace = `member replace 3 ${address(3)} --config server-1/zoo.cfg`
  await json(`${replace} --no-wait`)
  rmSync(path('server-3'), { recursive: true })
  await launch('member-3', 3)
  expect(await json(replace)).toMatchObject({ outcome: 'done' })

  const add = `member add 4 ${address(4)} --config server-1/zoo.cfg`
  const [, line = '', order = ''] = /write the line (\S+) into .*\n.*in the order ([\d, ]+)/.exec((await run(add)).text) ?? []
  expect(read('member-4/zoo.cfg')).toContain(`\n${line}\n`)
  await launch('member-4', 4)
  for (const id of order.split(', ').map(Number)) {
    expect(await json(add)).toMatchObject({ outcome: 'manual' })
    const folder = id === 3 ? 'member-3' : `server-${id}`
    appendFileSync(path(`${folder}/zoo.cfg`), `${line}\n`)
    await servers.get(id).stop()
    await launch(folder, id)
    await json('status --wait')
  }
  expect(await json(add)).toMatchObject({ outcome: 'done', voters: { count: 4, upCount: 4 }, unreadLists: [] })

  // A member without an admin port, like Apache's, tells its list in a session. One that is down cannot.
  await servers.get(2).stop()
  expect(await json(add)).toMatchObject({ outcome: 'done', unreadLists: [2] })
  expect((await run(add)).text).toContain('the list of server 2 could not be read')
  writeFileSync(path('server-2/zoo.cfg'), read('server-2/zoo.cfg').replace(line, 'admin.enableServer=false'))
  await launch('server-2', 2)
  await json('status --wait')
  expect((await run(add)).text).toContain('in the order 2.')
  expect(await json(add)).toMatchObject({ outcome: 'manual', unreadLists: [] })
})

test('the manual steps also work for a list in a dynamic file', { timeout: 120_000 }, async () => {
  const { run, json, path, read, launch, start, servers } = await setUp(3)
  await start()
  const edit = (file: string, line: RegExp) => writeFileSync(file, readFileSync(file, 'utf8').replace(line, ''))
  await Promise.all([...servers.values()].map((server) => server.stop()))
  for (const id of [1, 2, 3]) edit(path(`server-${id}/zoo.cfg`), /reconfigEnabled=true/)
  await start()
  expect((await run('member remove 3')).text).toContain('the file that dynamicConfigFile in its zoo.cfg names')
  await servers.get(3).stop()
  for (const id of [1, 2]) {
    edit(/dynamicConfigFile=(.*)/.exec(read(`server-${id}/zoo.cfg`))?.[1] ?? '', /server\.3=.*/)
    await servers.get(id).stop()
    await launch(`server-${id}`, id)
    await json('status --wait')
  }
  expect(await json('member remove 3')).toMatchObject({ outcome: 'done', voters: { count: 2 } })
})

test('a refusal says that each member with an unknown client port may be running', async () => {
  const { run, address, path, start } = await setUp(3, (text) => text.replaceAll(/^(server\.\d=.*);.*$/gm, '$1'))
  const portOf = (id: number) => address(id).split(':')[1]
  for (const id of [1, 2, 3])
    appendFileSync(path(`server-${id}/zoo.cfg`), `clientPort=${portOf(id)}\nclientPortAddress=127.0.0.1\n`)
  await start()

  const result = await run(`member remove 1 --server 127.0.0.1:${portOf(1)}`)

  for (const id of [2, 3])
    expect(result).toEqual(
      refusal(`Server ${id} could not be asked, so it may be running. Its client port is unknown. Name all members`),
    )
})
