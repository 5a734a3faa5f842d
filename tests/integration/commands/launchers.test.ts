// Tests the launchers like users and service managers: real scripts and processes, their output and their exit codes. They run in
// an installation of their own.

import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connect } from '@tskeeper/client'
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest'
import { makeInstallation } from '../../support/installation.ts'
import { fourLetterWord, freePort, isPortFree } from '../../support/server-process.ts'
import { until, untilServing } from '../../support/waiting.ts'

const INSTALLATION = makeInstallation()
const BIN = join(INSTALLATION, 'bin')
const FIRST_LINES = (config: string): string => `ZooKeeper JMX enabled by default\nUsing config: ${config}\n`
const tls = (name: string): string => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url))
/** On a busy machine processes start slowly. */
const PATIENCE_MS = 60_000

let directory = ''
let config = ''
let dataDir = ''
let pidFile = ''
let port = 0
const children: ChildProcess[] = []

afterAll(() => {
  rmSync(INSTALLATION, { recursive: true, force: true })
})

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'tskeeper-launchers-'))
  dataDir = join(directory, 'data')
  pidFile = join(dataDir, 'zookeeper_server.pid')
  config = join(directory, 'zoo.cfg')
  port = await freePort()
  writeConfig()
})

afterEach(async () => {
  for (const child of children.splice(0)) await ended(child, 'SIGKILL')
  if (existsSync(pidFile)) killByPidFile()
  rmSync(directory, { recursive: true, force: true })
})

function writeConfig(more = ''): void {
  writeFileSync(
    config,
    `tickTime=2000\ndataDir=${dataDir}\nclientPort=${port}\nclientPortAddress=127.0.0.1\npreAllocSize=64\nadmin.enableServer=false\n${more}`,
  )
}

function killByPidFile(): void {
  try {
    process.kill(Number(readFileSync(pidFile, 'utf8')), 'SIGKILL')
  } catch {
    // The process has already ended.
  }
}

interface Outcome {
  readonly exitCode: number | string | null
  readonly stdout: string
  readonly stderr: string
}

function environment(more: Readonly<Record<string, string>>): Record<string, string> {
  return { PATH: process.env['PATH'] ?? '', HOME: directory, USER: 'tester', ZOO_LOG_DIR: join(directory, 'logs'), ...more }
}

/** Runs a script of `bin` to its end. */
function run(script: string, args: readonly string[], more: Readonly<Record<string, string>> = {}): Promise<Outcome> {
  return new Promise((resolve) => {
    const options = { cwd: directory, env: environment(more), timeout: PATIENCE_MS }
    execFile(script.startsWith('/') ? script : join(BIN, script), args, options, (error, stdout, stderr) => {
      resolve({ exitCode: error === null ? 0 : (error.code ?? error.signal ?? null), stdout, stderr })
    })
  })
}

/** Starts a script and does not wait for its end. */
function launch(script: string, args: readonly string[], more: Readonly<Record<string, string>> = {}): ChildProcess {
  const child = spawn(join(BIN, script), args, { cwd: directory, env: environment(more), stdio: ['ignore', 'pipe', 'pipe'] })
  children.push(child)
  return child
}

function ended(child: ChildProcess, signal: NodeJS.Signals | null = null): Promise<number | string | null> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve(child.exitCode ?? child.signalCode)
  return new Promise((resolve) => {
    child.once('exit', (code, ending) => resolve(code ?? ending))
    if (signal !== null) child.kill(signal)
  })
}

function collect(stream: NodeJS.ReadableStream | null): () => string {
  let text = ''
  stream?.on('data', (chunk: Buffer) => {
    text += chunk.toString()
  })
  return () => text
}

/** Asks until the server serves. */
test("start prints the same lines as Apache's script, and the server runs", { timeout: PATIENCE_MS }, async () => {
  expect(await run('zkServer.sh', ['start', config])).toEqual({
    exitCode: 0,
    stdout: 'Starting zookeeper ... STARTED\n',
    stderr: FIRST_LINES(config),
  })
  expect(readFileSync(pidFile, 'utf8')).toMatch(/^\d+$/)
  await untilServing(port)
  const logs = readdirSync(join(directory, 'logs'))
  expect(logs).toEqual([expect.stringMatching(/^zookeeper-tester-server-.+\.out$/)])
  expect(readFileSync(join(directory, 'logs', logs[0] ?? ''), 'utf8')).toContain(
    `INFO  [main:config] - Reading configuration from: ${config}`,
  )
})

test('start, status, restart and stop work in sequence', { timeout: PATIENCE_MS }, async () => {
  await run('zkServer.sh', ['start', config])
  const firstPid = readFileSync(pidFile, 'utf8')
  expect(await run('zkServer.sh', ['start', config])).toMatchObject({
    exitCode: 1,
    stdout: `Starting zookeeper ... already running as process ${firstPid}.\n`,
  })
  await untilServing(port)
  expect(await run('zkServer.sh', ['status', config])).toEqual({
    exitCode: 0,
    stdout: `Client port found: ${port}. Client address: 127.0.0.1. Client SSL: false.\nMode: standalone\n`,
    stderr: FIRST_LINES(config),
  })
  expect(await run('zkServer.sh', ['restart', config])).toEqual({
    exitCode: 0,
    stdout: 'Stopping zookeeper ... STOPPED\nStarting zookeeper ... STARTED\n',
    stderr: FIRST_LINES(config),
  })
  expect(readFileSync(pidFile, 'utf8')).not.toBe(firstPid)
  await untilServing(port)
  expect(await run('tskeeper', ['server', 'stop', config])).toEqual({
    exitCode: 0,
    stdout: 'Stopping zookeeper ... STOPPED\n',
    stderr: FIRST_LINES(config),
  })
  expect(existsSync(pidFile)).toBe(false)
})

test('stop waits for a server that needs two seconds to exit', { timeout: PATIENCE_MS }, async () => {
  const program = "process.on('SIGTERM', () => setTimeout(process.exit, 2000)); setInterval(() => {}, 1000); console.log()"
  const child = spawn(process.execPath, ['-e', program, config], { stdio: ['ignore', 'pipe', 'ignore'] })
  children.push(child)
  await new Promise((resolve) => child.stdout.once('data', resolve))
  mkdirSync(dataDir, { recursive: true })
  writeFileSync(join(dataDir, 'zookeeper_server.pid'), String(child.pid))
  expect((await run('zkServer.sh', ['stop', config])).stdout).toBe('Stopping zookeeper ... STOPPED\n')
  expect(child.exitCode).toBe(0)
})

test('start without a configuration says what to do', async () => {
  const outcome = await run('zkServer.sh', ['start', '/nowhere/zoo.cfg'])
  expect(outcome).toMatchObject({ exitCode: 1, stdout: 'Starting zookeeper ... FAILED TO START\n' })
  expect(outcome.stderr).toContain('/nowhere/zoo.cfg cannot be read')
})

test('start leaves no server running if it cannot write the pid file', { timeout: PATIENCE_MS }, async () => {
  symlinkSync(join(directory, 'missing', 'server.pid'), join(directory, 'server.pid'))
  const outcome = await run('zkServer.sh', ['start', config], { ZOOPIDFILE: join(directory, 'server.pid') })
  expect(outcome).toMatchObject({ exitCode: 1, stdout: 'Starting zookeeper ... FAILED TO WRITE PID\n' })
  while ((await fourLetterWord(port, 'srvr').catch(() => null)) !== null) await new Promise((resolve) => setTimeout(resolve, 10))
})

test('stop without a process id file succeeds and says so', async () => {
  expect(await run('zkServer.sh', ['stop', config])).toMatchObject({
    exitCode: 0,
    stdout: `Stopping zookeeper ... no zookeeper to stop (could not find file ${pidFile})\n`,
  })
})

test('the pid file can be in another directory, which is created', async () => {
  const elsewhere = join(directory, 'run', 'deep', 'server.pid')
  const { stdout } = await run('zkServer.sh', ['stop', config], { ZOOPIDFILE: elsewhere })
  expect(stdout).toContain(`(could not find file ${elsewhere})`)
  await run('zkServer.sh', ['start', config], { ZOOPIDFILE: elsewhere })
  try {
    expect(statSync(elsewhere).isFile()).toBe(true)
  } finally {
    await run('zkServer.sh', ['stop', config], { ZOOPIDFILE: elsewhere })
  }
})

test.each(['OneDrive - Firm', 'C#'])('a launcher creates a data directory below the existing directory %s', async (name) => {
  mkdirSync(join(directory, name))
  writeConfig(`dataDir=${join(directory, name, 'data')}\n`)
  expect((await run('zkServer-initialize.sh', [`--configfile=${config}`])).exitCode).toBe(0)
  expect(readdirSync(join(directory, name, 'data'))).toContain('version-2')
})

test('no launcher creates a data directory with a remark in its name', async () => {
  writeConfig(`dataDir=${dataDir} # fast disk\n`)
  await run('zkServer.sh', ['stop', config])
  expect(await run('zkServer.sh', ['start', config])).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('names no directory'),
  })
  expect((await run('zkServer-initialize.sh', [`--configfile=${config}`])).stdout).toContain('names no directory')
  expect(statSync(`${dataDir} # fast disk`, { throwIfNoEntry: false })).toBeUndefined()
})

test('a pid file with invalid content causes no process to be signalled', async () => {
  mkdirSync(dataDir)
  for (const content of ['-1', '0', 'x', '']) {
    writeFileSync(pidFile, content)
    const outcome = await run('zkServer.sh', ['stop', config])
    expect(outcome.exitCode).toBe(1)
    expect(outcome.stderr).toContain(`${pidFile} does not hold a process id`)
  }
  rmSync(pidFile)
})

test('start-foreground becomes the server process, and stops cleanly on a signal', { timeout: PATIENCE_MS }, async () => {
  const child = launch('zkServer.sh', ['start-foreground', config])
  const stdout = collect(child.stdout)
  const stderr = collect(child.stderr)
  await untilServing(port)
  await until(() => stdout().includes('Serving on port'), 'the server has started')
  expect(existsSync(pidFile)).toBe(false)
  // Small containers have no ps, and macOS has no /proc.
  const commandLine =
    process.platform === 'linux'
      ? readFileSync(`/proc/${child.pid}/cmdline`, 'utf8').replaceAll('\0', ' ')
      : execFileSync('ps', ['-ww', '-o', 'args=', '-p', String(child.pid)], { encoding: 'utf8' })
  expect(commandLine).toMatch(/^node \S+main\.js /)
  expect(await ended(child, 'SIGTERM')).toBe(0)
  expect(stdout()).toMatch(/Received SIGTERM, stopping\n(.*\n)*.*Stopped\n$/)
  expect(stderr()).toBe(FIRST_LINES(config))
})

test('SIGINT stops the server, too', { timeout: PATIENCE_MS }, async () => {
  const child = launch('tskeeper', ['serve', config])
  await untilServing(port)
  expect(await ended(child, 'SIGINT')).toBe(0)
})

test('a server keeps serving after the reader of its output has gone', { timeout: PATIENCE_MS }, async () => {
  const child = launch('tskeeper', ['serve', config])
  child.stdout?.destroy()
  child.stderr?.destroy()
  await untilServing(port)
  expect(await ended(child, 'SIGTERM')).toBe(0)
})

test('the sample configuration starts a server on its port, with its ticks', {
  timeout: PATIENCE_MS,
}, async () => {
  // The unchanged file, except for values that could conflict with other servers of this machine.
  const sample = readFileSync(join(INSTALLATION, 'conf', 'zoo_sample.cfg'), 'utf8')
  const own = sample.replace('dataDir=/tmp/zookeeper', `dataDir=${dataDir}`).replace('clientPort=2181', `clientPort=${port}`)
  expect(own).not.toBe(sample)
  writeFileSync(
    config,
    `${own}\nclientPortAddress=127.0.0.1\n4lw.commands.whitelist=conf\nadmin.serverPort=${await freePort()}\n`,
  )
  launch('zkServer.sh', ['start-foreground', config])
  await untilServing(port)
  const conf = await fourLetterWord(port, 'conf')
  expect(conf).toContain(`clientPort=${port}\n`)
  expect(conf).toContain(`dataDir=${dataDir}/version-2\n`)
  expect(conf).toContain('tickTime=2000\nmaxClientCnxns=60\nminSessionTimeout=4000\nmaxSessionTimeout=40000\n')
})

test('quickstart needs no configuration file and prints its locations in four lines', { timeout: PATIENCE_MS }, async () => {
  // The admin server's port depends on the client port, and both must be free.
  let adminPort = 0
  do {
    adminPort = await freePort()
    port = adminPort - 5899
  } while (!(await isPortFree(port)))
  const child = launch('tskeeper', ['server', 'start-foreground', '--quickstart', '--port', String(port)])
  const stdout = collect(child.stdout)
  await untilServing(port)
  expect(await ended(child, 'SIGINT')).toBe(0)
  const lines = stdout()
    .split('\n')
    .filter((line) => !line.includes('systems empty when they start'))
  expect(lines).toEqual([
    expect.stringMatching(`^tskeeper .* is ready for ZooKeeper clients at 127\\.0\\.0\\.1:${port}$`),
    `Its data are in ${join(directory, `data-${port}`)}`,
    expect.stringContaining(`zkCli.sh -server 127.0.0.1:${port}`),
    expect.stringMatching(`^Look inside with a browser: http://127\\.0\\.0\\.1:${adminPort}/console/#token=[\\w-]{32}$`),
    '',
  ])
})

test('the arguments clientPort dataDir tickTime start a server, too', { timeout: PATIENCE_MS }, async () => {
  const properties = ['-Dzookeeper.4lw.commands.whitelist=conf', '-Dzookeeper.admin.enableServer=false']
  const child = launch('tskeeper', ['serve', ...properties, String(port), dataDir, '500', '7'])
  await untilServing(port)
  expect(await fourLetterWord(port, 'conf')).toContain('tickTime=500\nmaxClientCnxns=7\n')
  await ended(child, 'SIGTERM')
})

test.each([
  ['an appended text', 'SERVER_JVMFLAGS="-Xmx512m"\nSERVER_JVMFLAGS+=" -Dzookeeper.4lw.commands.whitelist=ruok"'],
  ['a condition in double brackets', 'if [[ -n $HOME ]]; then\n  SERVER_JVMFLAGS="-Dzookeeper.4lw.commands.whitelist=ruok"\nfi'],
  ['an array', 'flags=(-Xmx512m "-Dzookeeper.4lw.commands.whitelist=ruok")\nSERVER_JVMFLAGS="${flags[*]}"'],
])('the environment file may be written for bash: %s', { timeout: PATIENCE_MS }, async (_, text) => {
  // A machine without bash does not have these files.
  const hasBash = ['/bin/bash', '/usr/bin/bash', '/usr/local/bin/bash'].some((path) => existsSync(path))
  writeFileSync(join(directory, 'java.env'), hasBash ? text : 'SERVER_JVMFLAGS="-Dzookeeper.4lw.commands.whitelist=ruok"')
  launch('zkServer.sh', ['--config', directory, 'start-foreground'])
  await untilServing(port)
  expect(await fourLetterWord(port, 'ruok')).toBe('imok')
})

test.each([
  ['CRLF', Buffer.from('ZK_SERVER_HEAP=512\r\nNODE_FLAGS=--no-warnings\r\n')],
  ['a byte-order mark', Buffer.from('\uFEFFZK_SERVER_HEAP=512\nNODE_FLAGS=--no-warnings')],
  ['UTF-16', Buffer.from('\uFEFFZK_SERVER_HEAP=512\nNODE_FLAGS=--no-warnings\n', 'utf16le')],
])('the environment file may have %s', { timeout: PATIENCE_MS }, async (_, bytes) => {
  writeFileSync(join(directory, 'java.env'), bytes)
  const { stdout, stderr } = await run('zkServer.sh', ['--config', directory, 'print-cmd'])
  expect(stdout).toMatch(/--no-warnings"? "?--max-old-space-size=512"? /)
  expect(stderr).toBe(FIRST_LINES(config))
})

test('a converted environment file still knows its own name and keeps its non-ASCII characters', {
  timeout: PATIENCE_MS,
}, async () => {
  const text = 'NODE_FLAGS=--title=gr\xc3\xbcn:$(basename "$BASH_SOURCE")\n# ge\xe4ndert\r\n'
  writeFileSync(join(directory, 'java.env'), text, 'latin1')
  expect((await run('zkServer.sh', ['--config', directory, 'print-cmd'])).stdout).toContain('--title=grün:java.env')
})

test('an environment file that is not text stops a launcher, with the file name and line', { timeout: PATIENCE_MS }, async () => {
  writeConfig('t\0i\0')
  expect(await run('zkServer.sh', ['stop', config])).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining(`${config}, line 7: `),
  })
  writeFileSync(join(directory, 'java.env'), 'A=1\nB\0=\0')
  expect(await run('zkServer.sh', ['--config', directory, 'print-cmd'])).toMatchObject({
    exitCode: 2,
    stderr: expect.stringContaining('java.env, line 2: '),
  })
})

test('the launchers find data under the name that Java derives from accented characters', { timeout: PATIENCE_MS }, async () => {
  const written = join(directory, 'données')
  const misread = join(directory, 'donnÃ©es')
  mkdirSync(join(misread, 'version-2'), { recursive: true })
  dataDir = written
  writeConfig()
  expect((await run('zkServer-initialize.sh', ['--configfile', config])).stdout).toContain(`already exists at ${misread} `)
  // Release 0.1.0 wrote the pid file in the data's actual directory, and 0.2.0 in the directory as configured.
  for (const place of [misread, written]) {
    const child = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)', config], { stdio: 'ignore' })
    children.push(child)
    mkdirSync(place, { recursive: true })
    writeFileSync(join(place, 'zookeeper_server.pid'), String(child.pid))
    expect((await run('zkServer.sh', ['stop', config])).stdout).toBe('Stopping zookeeper ... STOPPED\n')
    expect(await ended(child)).toBe('SIGTERM')
  }
})

test('properties reach the server through the environment, also from the file in the configuration directory', {
  timeout: PATIENCE_MS,
}, async () => {
  writeFileSync(join(directory, 'java.env'), 'SERVER_JVMFLAGS="-Dzookeeper.4lw.commands.whitelist=ruok"\n')
  launch('zkServer.sh', ['--config', directory, 'start-foreground'])
  await untilServing(port)
  expect(await fourLetterWord(port, 'ruok')).toBe('imok')
})

test.each([
  ['a bad value', 'tickTime=abc\n', 'Caused by: For input string: "abc": tickTime=abc in '],
  ['an ensemble without myid', 'initLimit=5\nsyncLimit=2\nserver.1=a:1:2\nserver.2=b:1:2\n', 'Caused by: myid file is missing: '],
])('%s ends with exit code 2 and the short line on stderr', { timeout: PATIENCE_MS }, async (_what, more, cause) => {
  writeConfig(more)
  const outcome = await run('zkServer.sh', ['start-foreground', config])
  expect(outcome).toMatchObject({ exitCode: 2, stderr: `${FIRST_LINES(config)}Invalid config, exiting abnormally\n` })
  expect(outcome.stdout).toContain(
    `ERROR [main:server] - Invalid config, exiting abnormally\nError processing ${config}\n${cause}`,
  )
})

test('a port of the admin server that is taken ends with exit code 4', { timeout: PATIENCE_MS }, async () => {
  const taken = createServer()
  await new Promise<void>((resolve) => taken.listen(0, '127.0.0.1', resolve))
  const { port: adminPort } = taken.address() as AddressInfo
  writeConfig(`admin.enableServer=true\nadmin.serverAddress=127.0.0.1\nadmin.serverPort=${adminPort}\n`)
  const outcome = await run('zkServer.sh', ['start-foreground', config])
  taken.close()
  expect(outcome).toMatchObject({
    exitCode: 4,
    stderr: expect.stringMatching(/\nUnable to start AdminServer, exiting abnormally\n$/),
  })
  expect(outcome.stdout).toContain(
    `Problem starting AdminServer on address 127.0.0.1, port ${adminPort} and command URL /commands\nCaused by: listen EADDRINUSE`,
  )
})

test("with ZOO_NOEXEC the script passes the server's exit code on", { timeout: PATIENCE_MS }, async () => {
  expect((await run('zkServer.sh', ['start-foreground', join(directory, 'none.cfg')], { ZOO_NOEXEC: '1' })).exitCode).toBe(2)
})

test('a configuration file that is missing ends with exit code 2', { timeout: PATIENCE_MS }, async () => {
  const outcome = await run('zkServer.sh', ['start-foreground', '/nowhere/zoo.cfg'])
  expect(outcome.exitCode).toBe(2)
  expect(outcome.stdout).toContain('Caused by: /nowhere/zoo.cfg file is missing')
})

test.each([[[]], [['1', '2', '3', '4', '5']]])(
  'the arguments %j of a server end with exit code 2 and its usage',
  { timeout: PATIENCE_MS },
  async (args) => {
    const outcome = await run('tskeeper', ['serve', ...args])
    expect(outcome).toMatchObject({ exitCode: 2, stderr: 'Usage: QuorumPeerMain configfile\n' })
    expect(outcome.stdout).toContain(`Invalid number of arguments:[${args.join(', ')}]`)
  },
)

test('a data directory that cannot be made ends with exit code 3', { timeout: PATIENCE_MS }, async () => {
  writeFileSync(join(directory, 'file'), '')
  dataDir = join(directory, 'file', 'data')
  writeConfig()
  const outcome = await run('tskeeper', ['serve', config])
  expect(outcome).toMatchObject({ exitCode: 3, stderr: 'Unable to access datadir, exiting abnormally\n' })
  expect(outcome.stdout).toContain(dataDir)
})

test('a missing data directory ends with exit code 3 if automatic creation is off', { timeout: PATIENCE_MS }, async () => {
  writeConfig('datadir.autocreate=false\n')
  const outcome = await run('tskeeper', ['serve', config])
  expect(outcome).toMatchObject({ exitCode: 3, stderr: 'Unable to access datadir, exiting abnormally\n' })
  expect(existsSync(dataDir)).toBe(false)
})

test('a client port that is taken ends with exit code 1 and is named in the log', { timeout: PATIENCE_MS }, async () => {
  const other: Server = createServer()
  await new Promise<void>((resolve) => other.listen(port, '127.0.0.1', resolve))
  try {
    const outcome = await run('tskeeper', ['serve', config])
    expect(outcome).toMatchObject({ exitCode: 1, stderr: '' })
    expect(outcome.stdout).toContain(`Address already in use: 127.0.0.1:${port}`)
  } finally {
    await new Promise((resolve) => other.close(resolve))
  }
})

test('status of a server that does not run fails', async () => {
  expect(await run('zkServer.sh', ['status', config])).toMatchObject({
    exitCode: 1,
    stdout:
      `Client port found: ${port}. Client address: 127.0.0.1. Client SSL: false.\n` +
      'Error contacting service. It is probably not running.\n',
  })
})

test('status without a configured port says where it looked', async () => {
  writeFileSync(config, `dataDir=${dataDir}\n`)
  expect(await run('zkServer.sh', ['status', config])).toMatchObject({
    exitCode: 1,
    stdout:
      'myid could not be determined, will not able to locate clientPort in the server configs.\n' +
      'Client port not found. Looking for secureClientPort in the static config.\n' +
      'Unable to find either secure or unsecure client port in any configs. Terminating.\n',
  })
})

test('status reports a server as not running if nothing listens on its TLS port', async () => {
  writeFileSync(config, `dataDir=${dataDir}\nsecureClientPort=${port}\nsecureClientPortAddress=127.0.0.1\n`)
  const { exitCode, stdout } = await run('zkServer.sh', ['status', config])
  expect(exitCode).toBe(1)
  expect(stdout).toMatch(/Error contacting service\. It is probably not running\.\n$/)
})

test.each(['start', 'start-foreground'])(
  "%s: without a trust store, a certificate from one of the runtime's authorities gives no identity",
  async (verb) => {
    const securePort = await freePort()
    writeConfig(
      `secureClientPort=${securePort}\nsecureClientPortAddress=127.0.0.1\nssl.keyStore.location=${tls('server.jks')}\nssl.keyStore.password=storepass\nssl.clientAuth=want\n`,
    )
    launch('zkServer.sh', [verb, config], { NODE_EXTRA_CA_CERTS: tls('authority.pem') })
    await untilServing(port)
    const pem = readFileSync(tls('client.pem'))
    await using zk = await connect(`127.0.0.1:${securePort}`, {
      tls: { ca: readFileSync(tls('authority.pem')), certificate: pem, key: pem },
    })
    expect(await zk.whoAmI()).toEqual([{ scheme: 'ip', id: '127.0.0.1' }])
  },
)

test.each(['start', 'start-foreground'])(
  '%s: members without a trust store verify each other with NODE_EXTRA_CA_CERTS',
  async (verb) => {
    const member = async (id: number): Promise<string> => `server.${id}=127.0.0.1:${await freePort()}:${await freePort()}\n`
    const keys = `ssl.quorum.keyStore.location=${tls('server.jks')}\nssl.quorum.keyStore.password=storepass\n`
    writeConfig(
      `${await member(1)}${await member(2)}initLimit=10\nsyncLimit=5\nsslQuorum=true\nssl.quorum.clientAuth=none\n${keys}`,
    )
    const otherConfig = join(directory, 'other.cfg')
    const otherData = join(directory, 'other')
    const lines = readFileSync(config, 'utf8').replace(`clientPort=${port}`, `clientPort=${await freePort()}`)
    writeFileSync(otherConfig, lines.replace(dataDir, otherData))
    for (const [index, folder] of [dataDir, otherData].entries()) {
      mkdirSync(folder)
      writeFileSync(join(folder, 'myid'), String(index + 1))
    }
    const variables = { NODE_EXTRA_CA_CERTS: tls('authority.pem') }
    launch('zkServer.sh', [verb, config], variables)
    launch('zkServer.sh', ['start-foreground', otherConfig], variables)
    expect(await untilServing(port)).toMatch(/^(leader|follower)$/)
  },
)

test('version prints the format that monitoring tools parse', async () => {
  expect(await run('zkServer.sh', ['version', config])).toEqual({
    exitCode: 0,
    stdout: expect.stringMatching(/^Apache ZooKeeper, version 3\.9\.5-tskeeper\.\S+ \d{4}-\d\d-\d\d \d\d:\d\d UTC\n$/),
    stderr: FIRST_LINES(config),
  })
})

test.each([[['upgrade']], [['frobnicate']], [[]]])('zkServer.sh %j prints the usage and succeeds', async (args) => {
  const script = join(BIN, 'zkServer.sh')
  expect(await run('zkServer.sh', args, { ZOOCFGDIR: directory })).toEqual({
    exitCode: 0,
    stdout: '',
    stderr: `${FIRST_LINES(config)}Usage: ${script} [--config <conf-dir>] {start|start-foreground|stop|version|restart|status|print-cmd}\n`,
  })
})

test('print-cmd prints a command line that a shell can run', { timeout: PATIENCE_MS }, async () => {
  const { stdout } = await run('zkServer.sh', ['print-cmd', config], { ZK_SERVER_HEAP: '300', NODE_FLAGS: '--stack-size=900' })
  const command = stdout.trimEnd()
  expect(command).toMatch(
    /^"\S*node\S*" "--stack-size=900" "--max-old-space-size=300" "\S+main\.js" "serve" "\S+zoo\.cfg" >> "\S+\.out" 2>&1 < \/dev\/null$/,
  )
  mkdirSync(join(directory, 'logs'))
  const shell = spawn('sh', ['-c', `exec ${command}`], { cwd: directory, env: environment({}), stdio: 'ignore' })
  children.push(shell)
  await untilServing(port)
  expect(await ended(shell, 'SIGTERM')).toBe(0)
})

test('zkServer.sh --explain-config prints the timeouts derived from tickTime', async () => {
  writeConfig('initLimit=10\nsyncLimit=5\n')
  const { exitCode, stdout } = await run('zkServer.sh', ['--explain-config', config])
  expect(exitCode).toBe(0)
  expect(stdout).toMatch(/^initLimit +10 ticks x 2000 ms = 20 s /m)
  expect(stdout).toMatch(/^syncLimit +5 ticks x 2000 ms = 10 s /m)
})

test('the scripts find their directory through absolute and relative symbolic links', async () => {
  mkdirSync(join(directory, 'bin'))
  symlinkSync(join(BIN, 'zkServer.sh'), join(directory, 'bin', 'zk'))
  symlinkSync('bin/zk', join(directory, 'zk'))
  const { exitCode, stderr } = await run(join(directory, 'zk'), ['version', config])
  expect({ exitCode, stderr }).toEqual({ exitCode: 0, stderr: FIRST_LINES(config) })
})

test('the default configuration is beside the scripts', async () => {
  const { stderr } = await run('zkServer.sh', ['version'])
  expect(stderr).toBe(FIRST_LINES(`${BIN}/../conf/zoo.cfg`))
})

test('scripts of a checkout that was never built say what to do', async () => {
  mkdirSync(join(directory, 'bin'))
  for (const name of ['zkServer.sh', 'zkEnv.sh']) copyFileSync(join(BIN, name), join(directory, 'bin', name))
  const { exitCode, stderr } = await run(join(directory, 'bin', 'zkServer.sh'), ['start'])
  expect(exitCode).toBe(1)
  expect(stderr).toContain('run npm ci first')
})

test('with ZOO_DATADIR_AUTOCREATE_DISABLE a missing directory stops every verb', async () => {
  for (const verb of ['start', 'status', 'version']) {
    expect(await run('zkServer.sh', [verb, config], { ZOO_DATADIR_AUTOCREATE_DISABLE: '1' })).toMatchObject({
      exitCode: 1,
      stdout: `ZooKeeper data directory is missing at ${dataDir} fix the path or run initialize\n`,
    })
  }
})

test('directories are made by zkServer-initialize.sh, and by zkServer.sh init', async () => {
  expect(await run('zkServer-initialize.sh', [`--configfile=${config}`, '--myid=1'])).toEqual({
    exitCode: 0,
    stdout: 'Using myid of 1\n',
    stderr: '',
  })
  expect(readFileSync(join(dataDir, 'myid'), 'utf8')).toBe('1\n')
  expect(readdirSync(dataDir).sort()).toEqual(['initialize', 'myid', 'version-2'])
  expect(await run('zkServer.sh', ['init', config])).toMatchObject({
    exitCode: 1,
    stdout: `ZooKeeper data directory already exists at ${dataDir} (or use --force to force re-initialization)\n`,
  })
  writeFileSync(join(dataDir, 'version-2', 'snapshot.0'), '')
  writeFileSync(join(dataDir, 'membership.json'), '{}')
  expect(await run('tskeeper', ['server', 'init', config, '--force'])).toMatchObject({
    exitCode: 0,
    stdout:
      'Force enabled, data/txnlog directories will be re-initialized\n' +
      `No myid provided, be sure to specify it in ${dataDir}/myid if using non-standalone\n`,
  })
  expect(readdirSync(dataDir).sort()).toEqual(['initialize', 'version-2'])
  expect(readdirSync(join(dataDir, 'version-2'))).toEqual([])
})

test('initialize --force quarantines the data, because it may be the last copy', async () => {
  mkdirSync(join(dataDir, 'version-2'), { recursive: true })
  writeFileSync(join(dataDir, 'version-2', 'log.1'), 'what somebody has written')
  const { exitCode, stdout } = await run('zkServer-initialize.sh', [`--configfile=${config}`, '--myid=1', '--force'])
  expect([exitCode, stdout]).toEqual([
    0,
    expect.stringMatching(/\nSet aside 1 transaction log .*because an operator initialized .*\nUsing myid of 1\n$/),
  ])
  expect(readdirSync(join(dataDir, 'version-2'))).toEqual([])
  const [folder = ''] = readdirSync(join(dataDir, 'set-aside'))
  expect(readFileSync(join(dataDir, 'set-aside', folder, 'version-2', 'log.1'), 'utf8')).toBe('what somebody has written')
})

test('initialize needs a configuration with a dataDir', async () => {
  expect(await run('zkServer-initialize.sh', ['--configfile=/nowhere/zoo.cfg'])).toMatchObject({
    exitCode: 1,
    stdout: 'Unable to find config file at /nowhere/zoo.cfg\n',
  })
  writeFileSync(config, 'clientPort=1\n')
  expect(await run('zkServer-initialize.sh', [`--configfile=${config}`])).toMatchObject({
    exitCode: 1,
    stdout: `Unable to determine dataDir from ${config}\n`,
  })
})

test('initialize --force leaves the data of a running server alone', { timeout: PATIENCE_MS }, async () => {
  await run('zkServer.sh', ['start', config])
  await untilServing(port)
  const before = readdirSync(join(dataDir, 'version-2'))
  const outcome = await run('zkServer-initialize.sh', [`--configfile=${config}`, '--force'])
  expect(outcome).toMatchObject({ exitCode: 1, stdout: 'The server is running: stop it before its data are removed\n' })
  // The server may have added files of its own meanwhile.
  expect(before).toContain('snapshot.0')
  expect(readdirSync(join(dataDir, 'version-2'))).toEqual(expect.arrayContaining(before))
  await run('zkServer.sh', ['stop', config])
})

test('initialize --force also notices a server that has no PID file', { timeout: PATIENCE_MS }, async () => {
  launch('tskeeper', ['serve', config])
  await untilServing(port)
  writeFileSync(join(dataDir, 'myid'), '7\n')
  const outcome = await run('zkServer-initialize.sh', [`--configfile=${config}`, '--force'])
  expect(outcome).toMatchObject({ exitCode: 1, stdout: expect.stringContaining('The server is running: stop it') })
  expect(readdirSync(dataDir)).not.toContain('initialize')
  expect(readFileSync(join(dataDir, 'myid'), 'utf8')).toBe('7\n')
  expect(readdirSync(join(dataDir, 'version-2'))).toEqual(expect.arrayContaining(['snapshot.0', 'tskeeper.lock']))
})

test('zkCleanup.sh keeps the newest snapshots and names what it removes', { timeout: PATIENCE_MS }, async () => {
  const child = launch('tskeeper', ['serve', config])
  await untilServing(port)
  await ended(child, 'SIGTERM')
  const version2 = join(dataDir, 'version-2')
  const first = join(version2, 'snapshot.0')
  // 3:55:05 pm in the time zone of the script.
  const time = new Date('2026-11-20T15:55:05Z')
  for (const zxid of ['1', '2', '3', '4']) {
    copyFileSync(first, join(version2, `snapshot.${zxid}`))
    writeFileSync(join(version2, `log.${zxid}`), '')
  }
  for (const name of readdirSync(version2)) utimesSync(join(version2, name), time, time)
  const outcome = await run('zkCleanup.sh', ['-n', '3'], { ZOOCFGDIR: directory, TZ: 'UTC' })
  expect(outcome).toMatchObject({ exitCode: 0, stderr: '' })
  expect(outcome.stdout.split('\n').sort()).toEqual([
    '',
    ...['log.1', 'snapshot.0', 'snapshot.1'].map((name) => `Removing file: Nov 20, 2026, 3:55:05 PM\t${join(version2, name)}`),
  ])
  expect(
    readdirSync(version2)
      .filter((name) => name.startsWith('snapshot'))
      .sort(),
  ).toEqual(['snapshot.2', 'snapshot.3', 'snapshot.4'])
})

test('zkTxnLogToolkit.sh prints the log of a server that runs', { timeout: PATIENCE_MS }, async () => {
  launch('tskeeper', ['serve', config])
  await untilServing(port)
  await using zk = await connect(`127.0.0.1:${port}`)
  await zk.create('/greeting', 'hello')
  const [log = ''] = readdirSync(join(dataDir, 'version-2')).filter((name) => name.startsWith('log.'))
  const outcome = await run('zkTxnLogToolkit.sh', [join(dataDir, 'version-2', log)])
  expect(outcome).toMatchObject({ exitCode: 0, stderr: '' })
  expect(outcome.stdout).toMatch(/^ZooKeeper Transactional Log File .*\n.* createSession \d+\n.* create2 \/greeting,hello,/)
  expect(outcome.stdout).toMatch(/\nEOF reached after 2 txns\.\n$/)
})

test('the snapshot scripts print the contents of a snapshot', async () => {
  const snapshot = join(import.meta.dirname, '../../../packages/storage/test/golden/s3/version-2/snapshot.100000017')
  const outcomes = [
    await run('zkSnapShotToolkit.sh', [snapshot]),
    await run('zkSnapshotComparer.sh', ['-l', snapshot, '-r', snapshot, '-b', '0', '-n', '0']),
    await run('zkSnapshotRecursiveSummaryToolkit.sh', [snapshot, '/', '1']),
  ]
  expect(outcomes.map(({ exitCode, stderr }) => [exitCode, stderr])).toEqual([0, 0, 0].map((code) => [code, '']))
  expect(outcomes.map(({ stdout }) => stdout.split('\n')[0])).toEqual([
    'ZNode Details (count=14):',
    'Successfully parsed options!',
    ' /',
  ])
})

test('every script takes --config first, and reads the environment files there', { timeout: PATIENCE_MS }, async () => {
  writeFileSync(join(directory, 'zookeeper-env.sh'), 'echo "from the file"\n')
  for (const [script = '', ...args] of [
    ['zkServer-initialize.sh', '--myid', '1'],
    ['zkCleanup.sh', dataDir, '-n', '3'],
    ['zkCli.sh', '--help'],
    ['zkTxnLogToolkit.sh', '-dh'],
    ['zkServer.sh', 'print-cmd', ''],
  ]) {
    const outcome = await run(script, ['--config', directory, ...args])
    expect(outcome, script).toMatchObject({ exitCode: 0, stdout: expect.stringMatching(/^from the file\n/) })
    if (script === 'zkServer.sh') expect(outcome.stdout).toContain(config)
  }
  expect(readFileSync(join(dataDir, 'myid'), 'utf8')).toBe('1\n')
})

test('zkCleanup.sh of an empty directory removes nothing', async () => {
  mkdirSync(dataDir)
  expect(await run('zkCleanup.sh', ['-n', '3'], { ZOOCFGDIR: directory })).toEqual({ exitCode: 0, stdout: '', stderr: '' })
})

/** Three servers on one host, with configurations like those in guides. Their pid files are in their data directories. */
async function writePseudoCluster(): Promise<string[]> {
  const members: string[] = []
  for (let id = 1; id <= 3; id++) members.push(`server.${id}=localhost:${await freePort()}:${await freePort()}`)
  const files: string[] = []
  for (let id = 1; id <= 3; id++) {
    const file = join(directory, `zoo${id}.cfg`)
    const home = join(directory, `zk${id}`)
    mkdirSync(join(home, 'data'), { recursive: true })
    writeFileSync(join(home, 'data', 'myid'), `${id}\n`)
    const own = [`dataDir=${home}/data`, `clientPort=${await freePort()}`, `dataLogDir=${home}/logs`, 'preAllocSize=64']
    writeFileSync(file, ['tickTime=2000', 'initLimit=10', 'syncLimit=5', ...own, '', ...members, ''].join('\n'))
    files.push(file)
  }
  return files
}

async function untilStatus(file: string): Promise<Outcome> {
  for (;;) {
    const outcome = await run('zkServer.sh', ['status', file])
    if (outcome.exitCode === 0) return outcome
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}

test('the status of three servers on one host is one leader and two followers', { timeout: PATIENCE_MS }, async () => {
  const files = await writePseudoCluster()
  try {
    const [first = ''] = files
    expect(await run('zkServer.sh', ['status', first])).toMatchObject({ exitCode: 1 })
    for (const file of files) expect(await run('zkServer.sh', ['start', file])).toMatchObject({ exitCode: 0 })
    const modes: string[] = []
    for (const file of files) {
      const { exitCode, stdout, stderr } = await untilStatus(file)
      expect([exitCode, stderr]).toEqual([0, FIRST_LINES(file)])
      expect(stdout).toMatch(
        /^Client port found: \d+\. Client address: localhost\. Client SSL: false\.\nMode: (?:leader|follower)\n$/,
      )
      modes.push(stdout.split('\n')[1] ?? '')
    }
    expect(modes.toSorted()).toEqual(['Mode: follower', 'Mode: follower', 'Mode: leader'])
  } finally {
    for (const file of files) await run('zkServer.sh', ['stop', file])
  }
  for (const file of files) expect(await run('zkServer.sh', ['status', file])).toMatchObject({ exitCode: 1 })
})
