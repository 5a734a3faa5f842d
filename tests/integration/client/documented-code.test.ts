// Compiles the code in the documentation as part of a strict project, and runs the examples for programmers.

import { execFile } from 'node:child_process'
import { channel } from 'node:diagnostics_channel'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, posix, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { format, promisify } from 'node:util'
import { runInThisContext } from 'node:vm'
import * as client from '@tskeeper/client'
import * as recipes from '@tskeeper/recipes'
import { startServer } from '@tskeeper/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { codeBlocks } from '../../support/documented-file.ts'
import { createForRole, logIn } from '../../support/roles.ts'
import { until } from '../../support/waiting.ts'

const run = promisify(execFile)
const root = fileURLToPath(new URL('../../../', import.meta.url))
const compiler = join(createRequire(import.meta.url).resolve('typescript/package.json'), '../bin/tsc')

const inFolder = (folder: string, isRecursive = false): string[] =>
  readdirSync(join(root, folder), { recursive: isRecursive, encoding: 'utf8' }).map((name) =>
    posix.join(folder, ...name.split(sep)),
  )

const PAGES = [
  ...inFolder('.'),
  ...['docs', 'examples', 'conf'].flatMap((folder) => inFolder(folder, true)),
  ...inFolder('packages').map((folder) => `${folder}/README.md`),
].filter((path) => path.endsWith('.md') && existsSync(join(root, path)))

/**
 * Names that the code of a page uses without declaring them, because the text has introduced them or because they belong to the
 * reader's program.
 */
const GIVEN = `
declare const zk: import('@tskeeper/client').ZooKeeper
declare const ensemble: Awaited<ReturnType<typeof import('@tskeeper/testing').startEnsemble>>
declare const settings: object, changed: object, shutdown: AbortSignal, job: string, next: string, line: string
declare const { clock: myClock, timers: myTimers }: import('@tskeeper/client').ClientRuntime
declare function work(client: import('@tskeeper/client').ZooKeeper): Promise<void>
declare function runNextJob(options: { readonly signal: AbortSignal }): Promise<void>
declare function writeReport(report: { readonly token: bigint; readonly signal: AbortSignal }): Promise<void>
declare function startMyService(options: { readonly zookeeper: string }): Promise<{ isHealthy(): Promise<boolean> }>
declare const request: object, files: readonly { readonly name: string }[]
declare function asLimits(value: unknown): { perSecond: number }
declare function apply(limits: { perSecond: number } | undefined): void
declare function call(address: string | null, port: number | null): Promise<void>
declare function callApi(body: Uint8Array, options: { readonly signal: AbortSignal }): Promise<Response>
declare function convert(file: string): Promise<string>
declare function fulfil(order: string): Promise<void>
declare function printLabel(parcel: string): Promise<string>
declare function ship(labels: readonly string[]): Promise<void>
declare function computeStep(): Promise<void>
declare function consume(shard: string, options: { readonly signal: AbortSignal }): Promise<void>
declare function draw(workers: object): void
declare function load(file: { readonly name: string }): Promise<void>
declare function migrate(): Promise<void>
declare function sendMail(to: string, options: { readonly signal: AbortSignal }): Promise<void>
declare function print(data: Uint8Array): Promise<void>
declare function schedule(signal: AbortSignal, token: bigint): Promise<void>
declare module 'croner' {
  export class Cron {
    constructor(pattern: string, options: { timezone: string })
    nextRun(after: Date): Date | null
  }
}
declare const test: (name: string, body: () => Promise<void>) => void
declare const expect: (value: unknown) => { toBe(expected: unknown): void }
`

/** Names that a page imports only once. */
function imported(module: string, names: readonly string[]): string {
  return names.map((name) => `declare const ${name}: typeof import('${module}').${name}`).join('\n')
}

const CONFIGURATION = {
  extends: join(root, 'tsconfig.base.json'),
  compilerOptions: { noUnusedLocals: false },
  include: ['*.ts'],
}

/** The last block of each entry of the reference is a declaration, which the compiler itself has written. */
const DECLARATION = /^```ts\n(?:(?!^```)[\s\S])*^```\n(?=\n##|(?![\s\S]))/gm

/** The pieces of code on a page, each as a module. Those of the guide, after its tutorial, are one program. */
function modulesOf(page: string): string[] {
  const text = readFileSync(join(root, page), 'utf8')
  const pieces = codeBlocks(page.startsWith('docs/api/') ? text.replace(DECLARATION, '') : text, 'ts|typescript')
  return page === 'docs/using/guide.md' ? [pieces[0] ?? '', pieces.slice(1).join('\n')] : pieces
}

/** Makes a directory within the repository, where imports find the packages. */
function makeDirectory(): string {
  const directory = mkdtempSync(fileURLToPath(new URL('.documented-', import.meta.url)))
  // Other tests read all files that Git does not ignore, and would stumble over files that disappear.
  writeFileSync(join(directory, '.gitignore'), '*')
  return directory
}

/** Returns the compiler's messages about the files of a directory. */
async function complaintsAbout(directory: string): Promise<string> {
  try {
    await run(process.execPath, [compiler, '-p', directory])
    return ''
  } catch (error) {
    return String((error as { readonly stdout?: unknown }).stdout ?? error)
  }
}

test('every TypeScript block of the manual compiles in a strict project', async () => {
  const directory = makeDirectory()
  try {
    writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(CONFIGURATION))
    const imports = [imported('@tskeeper/client', Object.keys(client)), imported('@tskeeper/recipes', Object.keys(recipes))]
    writeFileSync(join(directory, 'given.d.ts'), [GIVEN, ...imports].join('\n'))
    const withCode = PAGES.filter((page) => modulesOf(page).length > 0)
    expect(withCode).toEqual(
      expect.arrayContaining(['README.md', 'docs/operating/tls.md', 'docs/api/recipes/locks.md', 'docs/using/embedding.md']),
    )
    for (const page of withCode) {
      modulesOf(page).forEach((code, index) => {
        writeFileSync(join(directory, `${page.replaceAll('/', '_')}-${index}.ts`), `${code}\nexport {}\n`)
      })
    }
    expect(await complaintsAbout(directory)).toBe('')
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}, 120_000)

/** Makes an example use the workspace's packages, and the server in place of `localhost:2181`. */
function adapt(code: string, connectString: string): string {
  return code.replaceAll("from 'tskeeper/", "from '@tskeeper/").replaceAll('localhost:2181', connectString)
}

/** Runs an example as a module. Returns the lines that it prints. */
async function printedBy(code: string, connectString: string, onLine?: () => unknown): Promise<string[]> {
  const directory = makeDirectory()
  const lines: string[] = []
  const log = vi.spyOn(console, 'log').mockImplementation((...values) => {
    lines.push(format(...values).trim())
    onLine?.()
  })
  try {
    const file = join(directory, 'example.ts')
    writeFileSync(file, `${adapt(code, connectString)}\nexport {}\n`)
    await import(file)
    return lines
  } finally {
    log.mockRestore()
    rmSync(directory, { recursive: true, force: true })
  }
}

test("the guide's program prints the same when it runs a second time", async () => {
  await using server = await startServer()
  const [, program = ''] = modulesOf('docs/using/guide.md')
  const lines = ['connected: connected', 'the last value: 30', 'locked: true', 'somebody was faster', 'still alive: false']
  expect(await printedBy(program, server.connectString)).toEqual(lines)
  expect(await printedBy(program, server.connectString)).toEqual(lines)
})

/** Windows cannot send SIGINT to a child process, so the child raises the event itself when it gets input. */
const CTRL_C_FROM_STDIN = "data:text/javascript,process.stdin.once('data', () => process.emit('SIGINT')).unref()"

/** The guides that begin with a whole program, and the first line that it prints. */
const FIRST_PROGRAMS: Readonly<Record<string, RegExp>> = {
  'locks.md': /^I hold the lock, with token \d+$/,
  'queues.md': /^mail to ann@example\.com, attempt 1$/,
  'recipes.md': /^this is start number 1$/,
  'schedules.md': /^the run for \S+\.000Z$/,
}

test.concurrent.for(Object.entries(FIRST_PROGRAMS))(
  'the first program of %s runs as copied',
  { timeout: 60_000 },
  async ([page, expected], { onTestFinished }) => {
    await using server = await startServer()
    const directory = makeDirectory()
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
    const [code = ''] = modulesOf(`docs/using/${page}`)
    const file = join(directory, 'main.mts')
    writeFileSync(file, adapt(code, server.connectString))

    // A process of its own has none of the names that the other tests provide. `run` rejects unless it exits with 0.
    const program = run(process.execPath, ['--conditions=@tskeeper/source', '--import', CTRL_C_FROM_STDIN, file])
    onTestFinished(() => void program.child.kill('SIGKILL'))
    if (code.includes('SIGINT')) program.child.stdout?.once('data', () => program.child.stdin?.write('stop'))
    const { stdout } = await program
    expect(stdout.split('\n')[0]).toMatch(expected)
  },
)

/** Examples that need a KDC or a package that the repository lacks, and test files, which the release suite runs. */
const ONLY_COMPILED = /from '(?:@tskeeper\/kerberos|croner|vitest)'/
/** Examples that need a client or another worker, and have tests of their own below. */
const RUN_SEPARATELY = /printLabel|shipments|statusOf|prom-client/

test.for<[string, unknown[]]>([
  ['client.md', ['hello', '{"workers":6}']],
  ['recipes.md', ['job', 'shard', 'shard', 'shard', '8', 'call 10.0.0.7:8080']],
  ['locks.md', ['report', 'the lock was free']],
  ['queues.md', ['place order 17', 'convert report.pdf', '1', 'waiting', 'sales true', '100', 'true', 'api', 'step']],
  ['testing.md', ['paid']],
])('the examples of %s run in their order', { timeout: 60_000 }, async ([page, expected]) => {
  await using server = await startServer()
  await using zk = await client.connect(server.connectString)
  let stop = new AbortController()
  let shards = 0
  // An example that runs until its shutdown is stopped when it has done some work.
  const did = (work: string): void => {
    console.log(work)
    stop.abort()
  }
  const given = {
    ...client,
    ...recipes,
    zk,
    writeReport: () => did('report'),
    runNextJob: () => did('job'),
    convert: (file: string) => {
      did(`convert ${file}`)
      return file
    },
    fulfil: did,
    callApi: () => {
      did('api')
      return new Response()
    },
    computeStep: async () => did('step'),
    consume: () => (++shards < 3 ? console.log('shard') : did('shard')),
    call: (address: string, port: number) => did(`call ${address}:${port}`),
  }
  for (const [name, value] of Object.entries(given)) vi.stubGlobal(name, value)
  onTestFinished(() => void vi.unstubAllGlobals())

  for (const path of ['/uploads', '/calls']) await new recipes.FifoQueue(zk, path).put('report.pdf')
  await zk.create('/converted', '')
  const lines: string[] = []
  const blocks = modulesOf(`docs/using/${page}`).slice(page in FIRST_PROGRAMS ? 1 : 0)
  for (const code of blocks.filter((each) => !ONLY_COMPILED.test(each) && !RUN_SEPARATELY.test(each))) {
    stop = new AbortController()
    vi.stubGlobal('shutdown', stop.signal)
    lines.push(...(await printedBy(code, server.connectString, () => code.includes('for await') && stop.abort())))
  }
  expect(lines).toEqual(expected)
  if (page === 'queues.md') expect(await new recipes.FifoQueue(zk, '/scans').size()).toBe(1)
})

/** Starts the block of the queue's guide that has this word. Resolves with its function `name`. */
async function startExample(word: string, names: object, name = 'Object'): Promise<(...values: unknown[]) => Promise<never>> {
  const stop = new AbortController()
  const { promise: defined, resolve } = Promise.withResolvers<never>()
  for (const [key, value] of Object.entries({ ...recipes, ...names, shutdown: stop.signal, [`give_${word}`]: resolve }))
    vi.stubGlobal(key, value)
  const code = modulesOf('docs/using/queues.md').find((each) => each.includes(word)) ?? ''
  const running = printedBy(`give_${word}(${name})\n${code}`, '')
  onTestFinished(async () => {
    stop.abort()
    await running
    vi.unstubAllGlobals()
  })
  return await defined
}

/** A client that outlasts the examples of a test. */
async function exampleClient(): Promise<client.ZooKeeper> {
  const server = await startServer({ properties: { extendedTypesEnabled: true } })
  onTestFinished(() => server[Symbol.asyncDispose]())
  const zk = await client.connect(server.connectString, { logger: client.silentLogger })
  onTestFinished(() => zk.close())
  return zk
}

test("the guide's HTTP handler answers with a result or a failure, and its shipment collects its labels", async () => {
  const zk = await exampleClient()
  const labels = new recipes.FifoQueue(zk, '/labels')
  const printLabel = async (parcel: string): Promise<string> => `label for ${parcel}`
  const ship = vi.fn()
  await labels.pause()
  const serveLabel = await startExample('printLabel', { zk, printLabel }, 'serveLabel')
  await startExample('shipments', { zk, ship })
  const cancelled: Promise<Response> = serveLabel('a')
  await until(async () => (await labels.size()) === 1)
  for await (const { id } of labels.jobs('waiting')) await labels.cancel(id)
  expect((await cancelled).status).toBe(502)
  await labels.resume()
  expect(await Object(await serveLabel('b')).text()).toBe('label for b')
  await new recipes.FifoQueue(zk, '/shipments').put('["c","d"]')
  await until(() => ship.mock.calls.length > 0)
  expect(ship.mock.calls).toEqual([[['label for c', 'label for d']]])
})

test("the guide's stored result can be polled, and its metrics count that job", async () => {
  const zk = await exampleClient()
  // The example subscribes for the life of its process, which other tests share.
  const ends = channel('tskeeper:queue:job:end')
  const subscriptions = vi.spyOn(Object.getPrototypeOf(ends), 'subscribe')
  onTestFinished(() => subscriptions.mockRestore())
  const serveMetrics = await startExample('Histogram', { zk }, 'serveMetrics')
  const [[listener] = []] = subscriptions.mock.calls
  onTestFinished(() => expect(ends.unsubscribe(listener as () => void)).toBe(true))
  const { promise: converted, resolve } = Promise.withResolvers<string>()
  const convert = vi.fn(() => converted)
  const statusOf = await startExample('statusOf', { zk, convert }, 'statusOf')
  const id = recipes.jobIdOf(await new recipes.FifoQueue(zk, '/exports').put('file'))
  await until(() => convert.mock.calls.length > 0)
  expect([await statusOf(id), await statusOf(crypto.randomUUID())]).toEqual(['running', 'unknown'])
  resolve('result')
  await until(async () => (await statusOf(id)) === 'result')

  await new recipes.FifoQueue(zk, '/mails').put('mail')
  const response = { setHeader: vi.fn(), end: vi.fn() }
  await serveMetrics(response)
  expect(response.setHeader).toHaveBeenCalledWith('Content-Type', expect.stringMatching(/^text\/plain; version=/))
  const lines = ['queue_attempt_seconds_count{queue="/exports",outcome="done"} 1', 'queue_jobs{queue="/mails",state="waiting"} 1']
  expect(response.end.mock.calls[0]?.[0].split('\n')).toEqual(expect.arrayContaining(lines))
})

test("the README's pipeline passes a job through both stages", async () => {
  await using server = await startServer()
  const stop = new AbortController()
  vi.stubGlobal('shutdown', stop.signal)
  onTestFinished(() => void vi.unstubAllGlobals())
  // The program ends at its first line instead of after its time.
  const program = (modulesOf('README.md').find((code) => code.includes('attachPut')) ?? '')
    .replace('127.0.0.1:2181', server.connectString)
    .replace(/AbortSignal\.timeout\(.+?\)/, 'shutdown')
  expect(await printedBy(program, server.connectString, () => stop.abort())).toEqual(['indexed the text of report.pdf'])
})

test.for([
  ['a number of seconds', '3600', 3_600_000],
  ['a date', 'Sun, 01 Mar 2026 13:00:00 GMT', 3_600_000],
  ['a past date', 'Sun, 01 Mar 2026 11:00:00 GMT', 10_000],
  ['no time', 'soon', 10_000],
] as const)('the recipe for a 429 understands a Retry-After that is %s', async ([, header, expectedMs]) => {
  const recipe = modulesOf('docs/using/queues.md').find((code) => code.includes('429')) ?? ''
  const [declaration] = /^function retryAfterMs[\s\S]*?^}/m.exec(recipe) ?? []
  vi.setSystemTime('2026-03-01T12:00:00Z')
  onTestFinished(() => void vi.useRealTimers())
  const response = `new Response(null, { headers: { 'retry-after': '${header}' } })`
  expect(await printedBy(`${declaration}\nconsole.log(retryAfterMs(${response}))`, '')).toEqual([`${expectedMs}`])
})

test("the recipe for a 429 pauses the queue and keeps the job's attempt, with a worker's least privilege", async () => {
  await using server = await startServer({ properties: { 'acl.inherit': '/' } })
  await using operator = await logIn(server, 'operator')
  await using zk = await logIn(server, 'worker')
  await createForRole(operator, '/calls', 'worker', 'cdr')
  const calls = new recipes.FifoQueue(operator, '/calls', { codec: recipes.textCodec })
  for (const job of ['first', 'second']) await calls.put(job)

  const stop = new AbortController()
  const callApi = vi.fn(() => new Response(null, { status: 429, headers: { 'retry-after': '3600' } }))
  for (const [name, value] of Object.entries({ ...recipes, zk, callApi, shutdown: stop.signal })) vi.stubGlobal(name, value)
  onTestFinished(() => void vi.unstubAllGlobals())
  const recipe = modulesOf('docs/using/queues.md').find((code) => code.includes('429')) ?? ''
  const isGivenBack = until(async () => (await calls.jobCounts()).delayed === 1).finally(() => stop.abort())
  await Promise.all([printedBy(recipe, server.connectString), isGivenBack])
  expect([callApi.mock.calls.length, await calls.isPaused(), await calls.poll()]).toEqual([1, true, null])

  await calls.resume()
  for await (const { id } of calls.jobs('delayed')) await calls.runNow(id)
  expect([(await calls.take()).attempt, (await calls.take()).attempt]).toEqual([1, 1])
})

test('the example of the option auth logs in', async () => {
  const [, example] = /^\| `auth` \|.*?`(.+)` \|$/m.exec(readFileSync(join(root, 'docs/using/client.md'), 'utf8')) ?? []
  await using server = await startServer()
  await using zk = await client.connect(server.connectString, { auth: runInThisContext(`(${example})`) })
  expect(await zk.whoAmI()).toContainEqual({ scheme: 'digest', id: 'user' })
})
