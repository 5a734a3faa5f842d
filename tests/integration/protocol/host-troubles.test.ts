// Tests real processes with few file descriptors, or with blocked output and files. Named pipes simulate the blocking.

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect as connectSocket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connect, silentLogger } from '@tskeeper/client'
import { expect, onTestFinished, test } from 'vitest'
import { TEST_THREADS } from '../../support/io-threads.ts'
import { fourLetterWord, freePort } from '../../support/server-process.ts'
import { until, untilServing } from '../../support/waiting.ts'

const HOST = '127.0.0.1'
const TIMEOUT_MS = 90_000
const inRepository = (path: string) => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
const RUNTIME = new URL('../../../packages/server/src/runtime/node/', import.meta.url).href
const DISK = new URL('../../../packages/storage/src/disk/', import.meta.url).href

function folder() {
  const path = mkdtempSync(join(tmpdir(), 'tskeeper-host-'))
  onTestFinished(() => rmSync(path, { recursive: true, force: true }))
  return path
}

function launch(command: string, args: string[]) {
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(child, 'exit')
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await exited
  })
  const process = {
    child,
    exited,
    output: '',
    read: () => void child.stdout.on('data', (bytes) => (process.output += bytes)),
  }
  return process
}

async function server(settings: Record<string, unknown>, before = ':', command = ['bin/tskeeper', 'serve']) {
  const directory = folder()
  const port = await freePort()
  const usual = { dataDir: join(directory, 'data'), clientPort: port, clientPortAddress: HOST, 'admin.enableServer': false }
  const all = { ...usual, '4lw.commands.whitelist': '*', ioThreads: TEST_THREADS ?? 0, preAllocSize: 64, ...settings }
  const path = join(directory, 'zoo.cfg')
  writeFileSync(
    path,
    Object.entries(all)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(''),
  )
  const [program = '', verb = ''] = command
  const process = launch('sh', ['-c', `${before}; exec "$@"`, 'sh', inRepository(program), verb, path])
  await untilServing(port)
  return Object.assign(process, { port })
}

async function client(port: number) {
  const zk = await connect(`${HOST}:${port}`, { logger: silentLogger })
  onTestFinished(() => zk.close().catch(() => {}))
  return zk
}

function crowd(port: number, count: number) {
  const sockets = Array.from({ length: count }, () =>
    connectSocket(port, HOST)
      .on('error', () => {})
      .resume(),
  )
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
  })
  return { sockets, openCount: () => sockets.filter((socket) => !socket.destroyed).length }
}

function script(lines: string, before = ':') {
  const path = join(folder(), 'script.mjs')
  const imports = `import { diskStallDetector } from '${DISK}stall-detector.ts'\nimport { NodeDisk } from '${DISK}node-disk.ts'\nimport { NonBlockingStdio } from '${RUNTIME}non-blocking-stdio.ts'`
  writeFileSync(path, `${imports}\n${lines}`)
  return launch('sh', ['-c', `${before}; exec "$@"`, 'sh', process.execPath, path])
}

function namedPipe() {
  const path = join(folder(), 'hangs')
  execFileSync('mkfifo', [path])
  return path
}

// Other systems do not report the limit.
test.runIf(process.platform === 'linux')(
  'connection floods on all ports leave enough descriptors for logs, snapshots and probes',
  async () => {
    const secure = await freePort()
    const admin = await freePort()
    const running = await server(
      {
        ...{
          maxClientCnxns: 0,
          snapCount: 10,
          'admin.enableServer': true,
          'admin.serverAddress': HOST,
          'admin.serverPort': admin,
        },
        ...{ secureClientPort: secure, secureClientPortAddress: HOST, 'ssl.clientAuth': 'none' },
        'nio.sessionlessCnxnTimeout': TIMEOUT_MS,
        'ssl.keyStore.location': inRepository('tests/support/golden/tls/server.pem'),
      },
      'ulimit -n 220',
    )
    running.read()
    const zk = await client(running.port)
    const plain = crowd(running.port, 250)
    const clients = async () =>
      (
        (await (await fetch(`http://${HOST}:${admin}/commands/diagnosis`)).json()) as {
          clients: { count: number; max: number; refused: number }
        }
      ).clients
    await until(() => clients().then(({ count, max }) => count === max), 'all places are taken')
    await until(async () => (await fourLetterWord(running.port, 'ruok').catch(() => '')) === 'imok', 'a word is answered')
    const refusedBefore = (await clients()).refused
    await until(async () => {
      crowd(running.port, 1)
      return (await clients()).refused > refusedBefore + 2
    }, 'connections that are displaced count as refused')
    await until(async () => {
      await expect(connect(`${HOST}:${running.port}`, { logger: silentLogger, deadlineMs: 300 })).rejects.toThrow()
      return running.output.includes('the limit of open files allows')
    }, 'a client is refused, and the log names the limit')

    const others = [crowd(secure, 200), crowd(admin, 200)]
    await until(() => others.every(({ openCount }) => openCount() < 60), 'the surplus of the other ports is closed')
    for (let index = 0; index < 40; index++) await zk.create(`/n${index}`)
    // The flood may have evicted the keep-alive connection of `fetch`.
    await until(
      () =>
        clients().then(
          ({ refused }) => refused > 0,
          () => false,
        ),
      'the admin port answers, and counts the refusals',
    )
    expect(running.output).not.toContain('EMFILE')
    // Once a minute, in a test of at most 90 s.
    expect(running.output.match(/open files allows/g)?.length).toBeLessThanOrEqual(2)

    for (const { sockets } of [plain, ...others]) for (const socket of sockets) socket.destroy()
    expect(await (await client(running.port)).exists('/n39')).toBeTruthy()
  },
  TIMEOUT_MS,
)

test.runIf(process.platform === 'linux')(
  'connection floods on the ports for members leave enough descriptors for logs and snapshots',
  async () => {
    const quorum = await freePort()
    const election = await freePort()
    const dataDir = folder()
    writeFileSync(join(dataDir, 'myid'), '1')
    const member = { dataDir, standaloneEnabled: false, initLimit: 10, syncLimit: 5, 'server.1': `${HOST}:${quorum}:${election}` }
    const running = await server({ ...member, snapCount: 10, tickTime: TIMEOUT_MS }, 'ulimit -n 220')
    running.read()

    const callers = crowd(election, 250)
    await until(() => callers.openCount() <= 16, 'the surplus of the election port is closed')
    const zk = await client(running.port)
    const learners = crowd(quorum, 250)
    await until(() => learners.openCount() < 220 - 32, 'the surplus of the quorum port is closed')
    for (let index = 0; index < 40; index++) await zk.create(`/n${index}`)
    expect(running.output).not.toContain('EMFILE')
  },
  TIMEOUT_MS,
)

test.runIf(process.platform === 'linux')('file calls use the spare descriptors in each shortage', async () => {
  const running = script(
    `import { closeSync, openSync, readdirSync } from 'node:fs'
    import { setTimeout } from 'node:timers/promises'
    import { keepSpareDescriptors } from '${RUNTIME}node-runtime.ts'
    const count = () => readdirSync('/proc/self/fd').length
    const sync = () => new Promise((resolve) => new NodeDisk().syncDirectoryLater('${folder()}', resolve))
    keepSpareDescriptors()
    const errors = []
    for (const round of [1, 2]) {
      const taken = []
      try {
        for (;;) taken.push(openSync('/dev/null', 'r'))
      } catch {}
      errors.push(...(await Promise.all([sync(), sync()])))
      for (const descriptor of taken) closeSync(descriptor)
      for (const before = count(); count() < before + 16; ) await setTimeout(10)
    }
    console.log(JSON.stringify(errors))`,
    'ulimit -n 220',
  )
  running.read()
  await once(running.child, 'close')
  expect(running.output).toBe('[null,null,null,null]\n')
})

test(
  'a server whose output is not read keeps serving, and exits with 0',
  async () => {
    const running = await server({ enforceQuota: false })
    const zk = await client(running.port)
    // Each write past a soft quota logs its path.
    const name = 'x'.repeat(7000)
    await zk.create(`/${name}`)
    await zk.create(`/zookeeper/quota/${name}`)
    await zk.create(`/zookeeper/quota/${name}/zookeeper_limits`, 'count=1,bytes=-1')
    await zk.create(`/zookeeper/quota/${name}/zookeeper_stats`, 'count=1,bytes=0')
    await Promise.all(Array.from({ length: 150 }, (_, index) => zk.create(`/${name}/${index}`)))
    await zk.close()
    running.child.stdout.on('readable', () => {})
    running.child.kill('SIGTERM')
    expect(await running.exited).toEqual([0, null])
    const rest = String(running.child.stdout.read(running.child.stdout.readableLength))
    expect(rest).toContain('Quota exceeded')
    expect(rest).not.toContain('Stopped')
  },
  TIMEOUT_MS,
)

test(
  'the launcher starts a server whose standard error cannot be written',
  async () => {
    const running = await server({}, 'exec 2< /dev/null', ['bin/zkServer.sh', 'start-foreground'])
    expect(await fourLetterWord(running.port, 'ruok')).toBe('imok')
  },
  TIMEOUT_MS,
)

test(
  'the last lines reach a file before an unexpected exception ends the process',
  async () => {
    const directory = folder()
    const fault = join(directory, 'fault.cjs')
    const log = join(directory, 'log')
    writeFileSync(fault, `process.on('SIGUSR2', () => { throw new Error('planted') })`)
    const running = await server({}, `export NODE_FLAGS='--require ${fault}'; exec > '${log}'`)
    // The first thread may serve clients before the last one listens.
    await until(() => readFileSync(log, 'utf8').includes('Serving on port'), 'the server has started')
    await client(running.port).then((zk) => zk.close())
    running.child.kill('SIGUSR2')
    expect(await running.exited).toEqual([1, null])
    expect(readFileSync(log, 'utf8')).toMatch(/Serving on port.*exiting abnormally\nError: planted/s)
  },
  TIMEOUT_MS,
)

test(
  'buffered output is bounded, and each dropped line is counted',
  async () => {
    const flag = join(folder(), 'written')
    const running = script(`
      const output = new NonBlockingStdio(1)
      output.onLost = (count) => output.write('lost ' + count + '\\n')
      for (let index = 0; index < 10_000; index++) output.write(String(index).padEnd(999) + '\\n')
      new NodeDisk().writeFile(${JSON.stringify(flag)}, Buffer.from('yes'))
      setInterval(() => {}, 1000)`)
    writeFileSync(flag, '', { flag: 'a' })
    await until(() => readFileSync(flag, 'utf8') === 'yes', 'all lines are handed over')
    running.read()
    await until(() => /lost \d+\n$/.test(running.output.slice(-20)), 'the loss is reported')
    const lines = running.output.trimEnd().split('\n')
    const lostCount = Number(lines.pop()?.slice(5))
    expect(lostCount).toBeGreaterThan(4000)
    expect(lines.map(Number)).toEqual(Array.from({ length: 10_000 - lostCount }, (_, index) => index))
  },
  TIMEOUT_MS,
)

test.each([
  ["prefix: ' - '", /^[\d-]+ [\d:,]+ - The disk hangs: an operation on \S+hangs has blocked the server for 5 s/],
  ["members: { level: 'WARN' }", /^\{"time":"[^"]+Z","level":"WARN","message":"The disk hangs: [^"]+"\}\n/],
])(
  'a blocked main thread is logged with %s, and does not keep the process from exiting',
  async (layout, line) => {
    const running = script(`
      diskStallDetector.allowWatchdog({ descriptor: 1, ${layout} })
      diskStallDetector.beginExit()
      new NodeDisk().readFile(${JSON.stringify(namedPipe())})`)
    running.read()
    expect(await running.exited).toEqual([null, 'SIGKILL'])
    await until(() => running.output.endsWith('\n'), 'the line arrives')
    expect(running.output).toMatch(line)
  },
  TIMEOUT_MS,
)

test(
  'a hung read times out, leaves other files readable, and does not keep the process from exiting',
  async () => {
    const running = script(`
      diskStallDetector.allowWatchdog(null)
      const disk = new NodeDisk()
      const read = (path) => { try { return disk.readFileOrTimeOut(path).length > 0 } catch (error) { return error.code } }
      const settled = async (path) => {
        for (;;) {
          const result = read(path)
          if (result !== 'ETIMEDOUT') return result
          await new Promise((resolve) => setTimeout(resolve, 50))
        }
      }
      // On a busy machine the first reads may happen before the thread has started. The thread's results are recognizable: they
      // are not Buffers.
      for (;;) {
        try {
          if (!Buffer.isBuffer(disk.readFileOrTimeOut(process.argv[1]))) break
        } catch {}
        await new Promise((resolve) => setTimeout(resolve, 50))
      }
      const hangs = ${JSON.stringify(namedPipe())}
      console.log(read(hangs), read(hangs), await settled(process.argv[1]), await settled(hangs + '.missing'))
      diskStallDetector.beginExit(({ operation }) => console.log(operation))
      await diskStallDetector.whenIdle()`)
    running.read()
    expect(await running.exited).toEqual([null, 'SIGKILL'])
    await until(() => running.output.endsWith('read\n'), 'the lines arrive')
    expect(running.output).toBe('ETIMEDOUT ETIMEDOUT true ENOENT\nread\n')
  },
  TIMEOUT_MS,
)
