import { type Membership, makeQuorumVerifier, parseMembershipText, type QuorumVerifier } from '@tskeeper/core'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { runBlocking } from '@tskeeper/storage/disk/disk-job'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test } from 'vitest'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { DynamicConfigFiles } from '../../src/config/dynamic-config-files.ts'
import { loadConfig } from '../../src/config/load-config.ts'
import type { ServerConfig } from '../../src/config/server-config.ts'
import { MembershipStore } from '../../src/ensemble/membership-store.ts'
import { BackgroundTaskMonitor } from '../../src/runtime/background-task-monitor.ts'

const PATH = '/srv/conf/zoo.cfg'
const MAIN =
  '# ours\ntickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=/data\nclientPort=2181\nclientPortAddress=0.0.0.0\nreconfigEnabled=true\npeerType=participant\n'
const MEMBERS = 'server.2=b:2888:3888:participant\nserver.1=a:2888:3888:participant\nserver.10=c:2888:3888:observer'
const CHANGED = 'server.1=a:2888:3888:participant;0.0.0.0:2181\nserver.2=b:2888:3888:participant;0.0.0.0:2181\nversion=100000003'

interface Machine {
  readonly disk: MemoryDisk
  readonly files: DynamicConfigFiles
}

function machine(mainText: string, serverId = 1): Machine {
  const disk = new MemoryDisk()
  for (const [path, text] of [
    [PATH, mainText],
    ['/data/myid', `${serverId}\n`],
  ] as const) {
    disk.makeDirectory(path.slice(0, path.lastIndexOf('/')))
    disk.writeFile(path, Buffer.from(text, 'latin1'))
    makeDurable(disk, path)
  }
  return { disk, files: filesOn(disk, serverId) }
}

function makeDurable(disk: MemoryDisk, path: string): void {
  const file = disk.open(path, 'update')
  file.datasyncNow()
  file.close()
  for (let end = path.lastIndexOf('/'); end > 0; end = path.lastIndexOf('/', end - 1)) disk.syncDirectory(path.slice(0, end))
  disk.syncDirectory('/')
}

function filesOn(disk: MemoryDisk, serverId = 1): DynamicConfigFiles {
  return new DynamicConfigFiles({ disk, logger: new RecordingLogger(), configPath: PATH, serverId })
}

function textOf(disk: MemoryDisk, path: string): string | null {
  return disk.exists(path) ? Buffer.from(disk.readFile(path)).toString('latin1') : null
}

function loadOn(disk: MemoryDisk): ServerConfig {
  return loadConfig(PATH, { disk, logger: new RecordingLogger(), workingDirectory: '/srv', properties: new Map() })
}

function verifier(text: string): QuorumVerifier {
  return makeQuorumVerifier(parseMembershipText(text, false))
}

function membersOf(disk: MemoryDisk): Membership {
  const { membership } = loadOn(disk)
  if (membership === null) throw new Error('the file has no members')
  return membership
}

test('when an ensemble first forms, the member lines move out of the main file, which is backed up', () => {
  const { disk, files } = machine(`${MAIN}${MEMBERS}\n`)
  runBlocking(files.backUpMainFile())
  runBlocking(files.activated(makeQuorumVerifier(membersOf(disk))))
  expect(textOf(disk, `${PATH}.bak`)).toBe(`${MAIN}${MEMBERS}\n`)
  expect(textOf(disk, `${PATH}.dynamic.0`)).toBe(
    'server.10=c:2888:3888:observer\nserver.1=a:2888:3888:participant\nserver.2=b:2888:3888:participant',
  )
  expect(textOf(disk, PATH)).toBe(
    'tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=/data\nclientPort=2181\nclientPortAddress=0.0.0.0\nreconfigEnabled=true\n' +
      `dynamicConfigFile=${PATH}.dynamic.0\n`,
  )
})

test('the moved member lines read back unchanged', () => {
  const { disk, files } = machine(`${MAIN}${MEMBERS}\n`)
  const before = membersOf(disk)
  runBlocking(files.activated(makeQuorumVerifier(before)))
  const after = loadOn(disk)
  expect(after.membership).toEqual(before)
  expect(after.dynamicConfigFile).toBe(`${PATH}.dynamic.0`)
  expect(after.clientPort).toBe(2181)
})

test('an active configuration is read at the next start with its version and client port', () => {
  const { disk, files } = machine(`${MAIN}${MEMBERS}\n`)
  runBlocking(files.activated(verifier(CHANGED)))
  expect(textOf(disk, PATH)).not.toContain('clientPort')
  expect(textOf(disk, PATH)?.split('\n').at(-2)).toBe(`dynamicConfigFile=${PATH}.dynamic.100000003`)
  const config = loadOn(disk)
  expect(config.membership?.version).toBe(0x100000003)
  expect(config.clientPort).toBe(2181)
  expect(config.lastSeenMembership).toBeNull()
})

test('the TLS client port also moves into the member line, with or without a plain port', () => {
  for (const clients of ['0.0.0.0:2181;127.0.0.1:2281', ';127.0.0.1:2281']) {
    const { disk, files } = machine(`${MAIN}ssl.keyStore.location=/keys.pem\nsecureClientPort=2280\n${MEMBERS}\n`)
    runBlocking(files.activated(verifier(CHANGED.replace('0.0.0.0:2181', clients))))
    expect(textOf(disk, `${PATH}.dynamic.100000003`)).toContain(`server.1=a:2888:3888:participant;${clients}\n`)
    expect(textOf(disk, PATH)).not.toContain('secureClientPort')
    expect(loadOn(disk)).toMatchObject({ clientPort: 2181, secureClientPort: 2281, secureClientPortAddress: '127.0.0.1' })
  }
})

test('a server that was removed from the ensemble keeps its client port', () => {
  const { disk, files } = machine(`${MAIN}${MEMBERS}\n`, 10)
  runBlocking(files.activated(verifier(CHANGED)))
  expect(textOf(disk, PATH)).toContain('clientPort=2181\nclientPortAddress=0.0.0.0\n')
})

test('edits to the main file since the start are kept', () => {
  const { disk, files } = machine(`${MAIN}dynamicConfigFile=${PATH}.dynamic.0\n`)
  disk.writeFile(PATH, Buffer.from(`snapCount=7\nserverCnxnFactory=x\ndynamicConfigFile=${PATH}.dynamic.0\n`))
  runBlocking(files.activated(verifier(CHANGED)))
  expect(textOf(disk, PATH)).toBe(`snapCount=7\nserverCnxnFactory=x\ndynamicConfigFile=${PATH}.dynamic.100000003\n`)
})

test('a proposal is read as the last seen configuration at the next start, until it becomes active', () => {
  const { disk, files } = machine(`${MAIN}${MEMBERS}\n`)
  runBlocking(files.activated(makeQuorumVerifier(membersOf(disk))))
  runBlocking(files.proposed(verifier(CHANGED)))
  expect(textOf(disk, `${PATH}.dynamic.next`)).toBe(CHANGED)
  expect(loadOn(disk).lastSeenMembership?.version).toBe(0x100000003)
  expect(loadOn(disk).membership?.version).toBe(0)
  runBlocking(files.activated(verifier(CHANGED)))
  expect(loadOn(disk).lastSeenMembership).toBeNull()
  runBlocking(files.nextDone())
  runBlocking(files.nextDone())
  expect(textOf(disk, `${PATH}.dynamic.next`)).toBeNull()
})

test('groups and weights are kept, too', () => {
  const { disk, files } = machine(`${MAIN}${MEMBERS}\n`)
  runBlocking(files.activated(verifier('server.1=a:1:2\nserver.2=b:1:2\ngroup.1=1\ngroup.2=2\nweight.2=3\nversion=5')))
  expect(textOf(disk, `${PATH}.dynamic.5`)).toBe(
    'group.1=1\ngroup.2=2\nserver.1=a:1:2:participant\nserver.2=b:1:2:participant\nweight.1=1\nweight.2=3',
  )
})

test('after a power failure at any point, the server has the old or the new members and keeps a saved proposal', () => {
  const outcomes = new Set<string>()
  const failures = (['write', 'sync', 'rename'] as const).flatMap((operation) => [0, 1, 2].map((after) => ({ operation, after })))
  for (const { operation, after } of failures) {
    const { disk, files } = machine(`${MAIN}dynamicConfigFile=${PATH}.dynamic.0\n`)
    disk.writeFile(`${PATH}.dynamic.0`, Buffer.from(MEMBERS))
    makeDurable(disk, `${PATH}.dynamic.0`)
    runBlocking(files.proposed(verifier(CHANGED)))
    disk.failNext({ operation, code: 'EIO', after })
    try {
      runBlocking(files.activated(verifier(CHANGED)))
      runBlocking(files.nextDone())
    } catch {
      // The disk fails, and only durable data survive the crash.
    }
    disk.crash()
    const config = loadOn(disk)
    const outcome = `${config.membership?.version.toString(16)} ${config.lastSeenMembership?.version.toString(16) ?? 'none'}`
    expect(['0 100000003', '100000003 none']).toContain(outcome)
    outcomes.add(outcome)
  }
  expect([...outcomes].sort()).toEqual(['0 100000003', '100000003 none'])
})

function storeOn(disk: MemoryDisk) {
  const backgroundTasks = new BackgroundTaskMonitor()
  let due = (): void => {}
  const after = (_ms: number, action: () => void) => {
    due = action
    return { cancel() {} }
  }
  const deps = {
    disk,
    logger: new RecordingLogger(),
    configPath: PATH,
    serverId: 1,
    dataDir: '/data',
    backgroundTasks,
    timers: { after },
    servingLog: () => null,
    onFailure: (error: Error) => expect.unreachable(error.message),
  }
  const { lastSeenMembership, dynamicConfigFile } = loadOn(disk)
  const store = new MembershipStore(deps, membersOf(disk), lastSeenMembership)
  store.start(dynamicConfigFile === null)
  return { store, backgroundTasks, logger: deps.logger, retry: () => due() }
}

function unwritable(code = 'ENOSPC') {
  const { disk } = machine(`${MAIN}${MEMBERS}\n`)
  const open = disk.open.bind(disk)
  disk.open = refusing(disk, code)
  const edit = (): void => {
    disk.open = open
    disk.writeFile(PATH, Buffer.from(`${MAIN}${MEMBERS}\nserver.7=g:2888:3888\n`))
    disk.open = refusing(disk, code)
  }
  return { disk, edit, mend: () => Object.assign(disk, { open }), ...storeOn(disk) }
}

test.each(['EROFS', 'EACCES', 'ENOSPC', 'ENOENT', 'EIO'])(
  'after %s, the data directory holds a change until the files can be written',
  (code) => {
    const { disk, store, backgroundTasks, mend, retry } = unwritable(code)
    store.proposed(verifier(CHANGED))
    expect(loadOn(disk)).toMatchObject({ membership: { version: 0 }, lastSeenMembership: { version: 0x100000003 } })
    store.activated(verifier(CHANGED))
    store.nextDone()
    retry()
    expect(loadOn(disk)).toMatchObject({ membership: { version: 0x100000003 }, lastSeenMembership: null })
    expect(disk.list('/srv/conf')).toEqual(['zoo.cfg'])
    expect(backgroundTasks.failures.get('configuration files')).toContain(code)
    mend()
    retry()
    expect(disk.list('/data')).toEqual(['myid'])
    expect(membersOf(disk).version).toBe(0x100000003)
    expect(textOf(disk, `${PATH}.bak`)).toBe(`${MAIN}${MEMBERS}\n`)
    expect(backgroundTasks.failures.size).toBe(0)
  },
)

test('a later edit wins, also over a retry and over the same change learned again', () => {
  const { disk, store, edit, mend, retry } = unwritable()
  store.activated(verifier(CHANGED))
  edit()
  storeOn(disk).store.activated(verifier(CHANGED))
  mend()
  retry()
  expect([...membersOf(disk).members.keys()]).toEqual([1, 2, 7, 10])
})

test('an election does not overwrite an edit in files that have become writable', () => {
  const { disk, store, edit, mend } = unwritable()
  store.proposed(verifier(CHANGED))
  store.activated(verifier(CHANGED))
  edit()
  mend()
  store.nextDone()
  expect([...membersOf(disk).members.keys()]).toEqual([1, 2, 7, 10])
})

test('unwritable files are no failure before the first reconfig', () => {
  const { disk, store, backgroundTasks } = unwritable('EROFS')
  store.activated(verifier(`${MEMBERS}\nversion=100000000`))
  expect([disk.list('/data'), backgroundTasks.failures.size]).toEqual([['myid'], 0])
})

test('a change wins over an earlier edit, and over the client port of the main file', () => {
  const { disk, store, edit } = unwritable()
  edit()
  store.activated(verifier(CHANGED.replace('2181', '2191')))
  expect(loadOn(disk)).toMatchObject({ membership: { version: 0x100000003 }, clientPort: 2191 })
})

test('a removed member with unwritable files still knows its addresses', () => {
  const { disk, store } = unwritable()
  store.activated(verifier(CHANGED.replace('server.1', 'server.3')))
  expect(loadOn(disk).formerMember?.id).toBe(1)
})

test('a main file that cannot be replaced, such as a mount point, does not lose the change', () => {
  const { disk } = machine(`${MAIN}${MEMBERS}\n`)
  disk.failNext({ operation: 'rename', code: 'EBUSY', pathPart: 'zoo.cfg.tmp' })
  storeOn(disk).store.activated(verifier(CHANGED))
  expect(textOf(disk, PATH)).toBe(`${MAIN}${MEMBERS}\n`)
  expect(membersOf(disk).members.size).toBe(2)
})

test.each([true, false])(
  'a proposal survives a restart if the main file still lists the members (mount point: %s)',
  (isMount) => {
    const { disk } = machine(`${MAIN}${MEMBERS}\n`)
    const { store } = storeOn(disk)
    const failRewrite = () => disk.failNext({ operation: 'rename', code: 'EBUSY', pathPart: 'zoo.cfg.tmp' })
    failRewrite()
    store.activated(verifier(`${MEMBERS}\nversion=100000000`))
    if (isMount) failRewrite()
    store.proposed(verifier(CHANGED))
    expect(loadOn(disk)).toMatchObject({ membership: { version: 0x100000000 }, lastSeenMembership: { version: 0x100000003 } })
  },
)

test('a list that a failed sync has left in the files is not taken for an edit at the next change', () => {
  const { disk } = machine(`${MAIN}${MEMBERS}\n`)
  const { store, retry } = storeOn(disk)
  disk.onChange = (operation, path) => {
    if (operation === 'rename' && path === `${PATH}.tmp`) disk.failNext({ operation: 'sync', code: 'EIO', pathPart: '/srv/conf' })
  }
  store.activated(verifier(CHANGED))
  store.activated(verifier(`${MEMBERS}\nversion=100000009`))
  expect([disk, disk.lookAfterCrash()].map((left) => membersOf(left).version)).toEqual([0x100000009, 0x100000009])
  store.proposed(verifier(`${MEMBERS}\nversion=10000000a`))
  store.activated(verifier(`${MEMBERS}\nversion=10000000a`))
  expect([disk, disk.lookAfterCrash()].map((left) => membersOf(left).version)).toEqual([0x10000000a, 0x10000000a])
  disk.onChange = () => {}
  retry()
  expect(disk.list('/data')).toEqual(['myid'])
})

test('a change that the data directory cannot store either is thrown', () => {
  const { disk, store } = unwritable()
  disk.failNext({ operation: 'write', code: 'EIO' })
  expect(() => store.proposed(verifier(CHANGED))).toThrow('EIO')
})

test('a committed list with a port used twice, and a TLS port without keys, only causes warnings', () => {
  const { disk, files } = machine(`${MAIN}${MEMBERS}\n`)
  runBlocking(files.activated(verifier(CHANGED.replace('=b:', '=a:').replace('2181', '2181;2281'))))
  const logger = new RecordingLogger()
  expect(loadConfig(PATH, { disk, logger, workingDirectory: '/srv', properties: new Map() }).secureClientPort).toBeNull()
  expect(logger.text('warn')).toMatch(/stays closed.*port 2888 of a is used twice/s)
})

test.each([2888, 3888])('a committed client port %i yields to the ports of the members', (port) => {
  const { disk } = machine(`${MAIN}${MEMBERS}\n`)
  const { store, logger } = storeOn(disk)
  store.activated(verifier(CHANGED.replace('2181', String(port))))
  expect(logger.text('warn')).toContain(`needs a reconfig: port ${port} is used twice`)
  expect(loadOn(disk).clientPort).toBeNull()
})

test('the admin port yields to a committed client port', () => {
  const { disk, files } = machine(`${MAIN}${MEMBERS}\n`)
  runBlocking(files.activated(verifier(CHANGED.replace('2181', '8080'))))
  expect(loadOn(disk)).toMatchObject({ clientPort: 8080, admin: { isEnabled: false } })
})

function refusing(disk: MemoryDisk, code: string): MemoryDisk['open'] {
  const open = disk.open.bind(disk)
  return (path, mode) => {
    if (mode !== 'read' && path.startsWith(PATH)) throw new DiskError('open', path, Object.assign(new Error(code), { code }))
    return open(path, mode)
  }
}

test.each(['utf8', 'latin1'] as const)('rewriting the main file keeps the bytes of a line in %s', (encoding) => {
  const line = Buffer.from('dataLogDir=/données/voilà\n', encoding).toString('latin1')
  const more = `# ge\xe4ndert\n${line}console.password=gr\\u00fcn\n`
  const { disk } = machine('')
  const configPath = '/réglages/zoo.cfg'
  disk.makeDirectory('/réglages')
  disk.writeFile(configPath, Buffer.from(`${MAIN}${more}${MEMBERS}\n`, 'latin1'))
  const logger = new RecordingLogger()
  runBlocking(new DynamicConfigFiles({ disk, logger, configPath, serverId: 1 }).activated(verifier(CHANGED)))
  expect(loadConfig(configPath, { disk, logger, workingDirectory: '/srv', properties: new Map() })).toMatchObject({
    dataLogDir: '/données/voilà',
    consolePassword: 'grün',
    dynamicConfigFile: `${configPath}.dynamic.100000003`,
  })
  expect(Buffer.from(disk.readFile(configPath)).toString('latin1')).toContain(line)
})
