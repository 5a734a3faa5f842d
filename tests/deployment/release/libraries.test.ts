// Uses the libraries of the tarball with the tools of a user's project. The tests share one project, whose parent directory has the tools.

import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'rolldown'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { documentedFile } from '../../support/documented-file.ts'
import { freePort } from '../../support/server-process.ts'
import { EARLIER_EXPORTS } from './earlier-exports.ts'
import { CleanMachine, type Outcome, quickstart, REPOSITORY, releasedTarball } from './released.ts'

const TOOLS = [
  'typescript-5.2@npm:typescript@5.2',
  'typescript-5.9@npm:typescript@5.9',
  'jest@30',
  'publint@0.3',
  '@arethetypeswrong/cli@0.18',
]

const TYPED_PROGRAM = `
import { connect, decodeText, type ZooKeeper, ZooKeeperError } from 'tskeeper/client'
import { connect as portable } from 'tskeeper/client/portable'
import { type Codec, FifoQueue, Lock } from 'tskeeper/recipes'
import type { RunningServer } from 'tskeeper/server'
import { startEnsemble } from 'tskeeper/testing'

export const lockOf = (zk: ZooKeeper): Lock => new Lock(zk, '/lock')

export async function read(): Promise<string> {
  await using zk: ZooKeeper = await connect('localhost', { deadlineMs: 10 })
  try {
    const { data, stat } = await zk.get('/node')
    const version: number = stat.version
    return decodeText(data) + version
  } catch (error) {
    if (error instanceof ZooKeeperError) return error.code
    throw error
  }
}
// @ts-expect-error
export const wrong: number = portable
// @ts-expect-error
export const noClient = new Lock({}, '/lock')

export const queueOf = <T,>(zk: ZooKeeper, codec: Codec<T>): FifoQueue<T> => new FifoQueue(zk, '/jobs', { codec })
export const producerOf = (zk: ZooKeeper): { put(job: string): Promise<unknown> } => new FifoQueue(zk, '/jobs')
// @ts-expect-error
export const noCodec = (zk: ZooKeeper) => new FifoQueue<{ to: string }>(zk, '/jobs')
// @ts-expect-error
export const inferredWithoutCodec = (zk: ZooKeeper): FifoQueue<{ to: string }> => new FifoQueue(zk, '/jobs')

// @ts-expect-error
export const port = async (): Promise<string> => (await startEnsemble(3)).server(1).port
export const stop = (server: RunningServer): Promise<unknown> => server.stop()
// @ts-expect-error
export const noServer: RunningServer = {}
`

/** Values pass from a CommonJS file to an ES module, and back. */
const TYPED_CROSSING = `
import { connect } from 'tskeeper/client'
import type { Lock } from 'tskeeper/recipes'
import { lockOf } from './main.cjs'
export const lock: Lock = lockOf(await connect('localhost'))
`

/** Compiles only if each earlier name still has a declaration. */
const TYPED_NAMES = Object.entries(EARLIER_EXPORTS)
  .map(([entry, { values, types }], index) => {
    const names = [...values, ...types].map((name) => `${name} as ${name}${index}`)
    return `export type { ${names.join(', ')} } from '${entry}'`
  })
  .join('\n')

/** A test for any runner: each export is the same object with `import` and `require`. */
const identityTest = (runner: string): string => `
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import * as client from 'tskeeper/client'
import * as portable from 'tskeeper/client/portable'
import * as recipes from 'tskeeper/recipes'
import * as server from 'tskeeper/server'
import * as testing from 'tskeeper/testing'
import { test } from '${runner}'

test('one identity', () => {
  const require = createRequire(import.meta.url)
  const entries = {
    tskeeper: client,
    'tskeeper/client': client,
    'tskeeper/client/portable': portable,
    'tskeeper/recipes': recipes,
    'tskeeper/server': server,
    'tskeeper/testing': testing,
  }
  for (const [entry, imported] of Object.entries(entries)) {
    const required = require(entry)
    assert.equal(Object.keys(imported).sort().join(), Object.keys(required).sort().join())
    for (const name of Object.keys(required)) assert.equal(imported[name], required[name], name)
  }
})
`

let machine: CleanMachine
let project: string

const tool = (path: string): string => join(machine.home, 'node_modules', path)
const installed = (path: string): string => join(project, 'node_modules/tskeeper', path)
const runNode = (...words: string[]): Promise<Outcome> => machine.mustIn(project, 'node', ...words)

function write(path: string, text: string): void {
  mkdirSync(join(project, path, '..'), { recursive: true })
  writeFileSync(join(project, path), text)
}

beforeAll(async () => {
  machine = new CleanMachine({ isOnline: true })
  project = join(machine.home, 'project')
  writeFileSync(join(machine.home, 'package.json'), '{ "private": true }')
  await machine.must('npm', 'install', '--prefer-offline', '--no-audit', '--ignore-scripts', ...TOOLS)
  symlinkSync(join(REPOSITORY, 'node_modules/typescript'), tool('typescript-7'))
  symlinkSync(join(REPOSITORY, 'node_modules/vitest'), tool('vitest'))
  write('package.json', '{ "name": "project", "private": true }')
  await machine.mustIn(project, 'npm', 'install', '--offline', releasedTarball())
  for (const ending of ['ts', 'mts', 'cts']) write(`main.${ending}`, TYPED_PROGRAM + TYPED_NAMES)
  write('crossing.mts', TYPED_CROSSING)
}, 600_000)

afterAll(() => machine[Symbol.dispose]())

test('the tarball has no script and installs no other package, and its command runs a server', async () => {
  const modules = join(project, 'node_modules')
  expect(readdirSync(modules).filter((name) => !name.startsWith('.'))).toEqual(['tskeeper'])
  expect(JSON.parse(readFileSync(installed('package.json'), 'utf8'))).not.toHaveProperty('scripts')
  expect(readdirSync(installed('packages'))).not.toContain('recipes')
  expect((await machine.must(join(modules, '.bin/tskeeper'), 'help')).stdout).toContain(installed('docs'))
  expect(await quickstart(machine, join(modules, '.bin/tskeeper'))).toContain('<title>tskeeper</title>')
})

const COMPILATIONS = [
  ...['5.2', '5.9', '7'].flatMap((version) => [
    { version, module: 'nodenext', files: ['main.mts', 'main.cts', 'crossing.mts'] },
    { version, module: 'esnext', moduleResolution: 'bundler', files: ['main.ts'] },
  ]),
  // With `node16`, a CommonJS file cannot import the types of an ES module.
  { version: '5.9', module: 'node16', files: ['main.mts', 'main.cts', 'crossing.mts'] },
  // TypeScript 7 uses the resolution of bundlers here.
  { version: '7', module: 'commonjs', files: ['main.ts'] },
]

test.each(COMPILATIONS)('TypeScript $version finds the types with module $module', async ({ version, files, ...resolution }) => {
  const compilerOptions = { ...resolution, target: 'es2022', lib: ['es2022'], types: [], strict: true, noEmit: true }
  const path = join(project, `tsconfig-${version}-${resolution.module}.json`)
  writeFileSync(path, JSON.stringify({ compilerOptions, files }))
  const { exitCode, stdout } = await machine.run('node', tool(`typescript-${version}/bin/tsc`), '--project', path)
  expect({ exitCode, stdout }).toEqual({ exitCode: 0, stdout: '' })
})

test('publint finds no fault in any package', async () => {
  const tarballs = readdirSync(join(REPOSITORY, 'release')).filter((name) => name.endsWith('.tgz'))
  expect(tarballs).toHaveLength(3)
  for (const file of tarballs) await machine.must(tool('.bin/publint'), 'run', '--strict', join(REPOSITORY, 'release', file))
})

test('the types match the code in every supported kind of resolution', { timeout: 180_000 }, async () => {
  // This profile leaves out `node10`. The exit code reports problems.
  const { exitCode, stdout } = await machine.run(tool('.bin/attw'), '--profile', 'node16', releasedTarball())
  expect(exitCode, stdout).toBe(0)
})

test('import and require return the same classes in Node, without a warning', async () => {
  write('identity.mjs', identityTest('node:test'))
  expect(await runNode('identity.mjs')).toMatchObject({ stdout: expect.stringContaining('pass 1'), stderr: '' })
})

/** Without `require` for ES modules, Node resolves as Jest does. */
const COPIES = [
  { copy: 'ES modules', folder: 'dist/lib', flags: [] },
  { copy: 'CommonJS', folder: 'dist/commonjs', flags: ['--no-require-module'] },
]

test.each(COPIES)('$copy: every value that earlier releases export is still there', async ({ flags }) => {
  const program = `const missing = Object.entries(${JSON.stringify(EARLIER_EXPORTS)}).flatMap(([entry, { values }]) =>
      values.filter((name) => require(entry)[name] === undefined).map((name) => entry + ': ' + name))
    console.log(JSON.stringify(missing))`
  expect(JSON.parse((await runNode(...flags, '--eval', program)).stdout)).toEqual([])
})

test.each(COPIES)('$copy: the client and the recipes load no code of the server', async ({ folder, flags }) => {
  const program = `require('node:module').registerHooks({
      load(url, context, next) {
        if (url.startsWith('file:')) console.log(url)
        return next(url, context)
      },
    })
    require('tskeeper/client')
    require('tskeeper/recipes')`
  const urls = (await runNode(...flags, '--eval', program)).stdout.trim().split('\n')
  const files = urls.map((url) => fileURLToPath(url)).filter((file) => !file.endsWith('shared-rolldown-runtime.js'))
  expect(files).toContain(installed(`${folder}/client.js`))
  // The source map of a file names all modules in it. The server's files have no map, and neither have the bundler's helpers.
  const sources = files.flatMap((file): string[] => JSON.parse(readFileSync(`${file}.map`, 'utf8')).sources)
  const packages = new Set(sources.map((source) => /packages\/(\w+)\//.exec(source)?.[1] ?? source))
  expect(packages).toEqual(new Set(['client', 'protocol', 'recipes']))
})

test.each(COPIES)('$copy: an embedded server serves a client through an I/O thread, and its console', async ({ flags }) => {
  const port = await freePort()
  const adminPort = await freePort()
  const properties = {
    dataDir: `data-${port}`,
    clientPort: String(port),
    clientPortAddress: '127.0.0.1',
    'admin.serverPort': String(adminPort),
    'admin.serverAddress': '127.0.0.1',
    ioThreads: '1',
  }
  const program = `const { connect } = require('tskeeper/client')
    const { configFromProperties, nodeRuntime, silentLogger: logger, startServer } = require('tskeeper/server')
    const runtime = nodeRuntime()
    const sources = { disk: runtime.disk, logger, workingDirectory: process.cwd(), properties: new Map() }
    const config = configFromProperties(new Map(${JSON.stringify(Object.entries(properties))}), sources)
    startServer(config, { runtime, logger }).then(async (server) => {
      const zk = await connect('127.0.0.1:${port}')
      console.log((await zk.children('/')).join())
      console.log(await (await fetch('http://127.0.0.1:${adminPort}/console/')).text())
      await zk.close()
      await server.stop()
    })`
  write('embedded.cjs', program)
  expect(await runNode(...flags, 'embedded.cjs')).toMatchObject({
    stdout: expect.stringMatching(/^zookeeper\n.*<title>tskeeper<\/title>/s),
    stderr: '',
  })
})

test("one copy of the client recognizes the errors of another copy's recipes", async () => {
  const program = `const { ZooKeeperError } = require('${installed('dist/commonjs/client.js')}')
    const { connect } = require('tskeeper/client')
    const { Lock } = require('tskeeper/recipes')
    require('tskeeper/testing').startEnsemble(3).then(async (ensemble) => {
      const zk = await connect(ensemble.connectString)
      await new Lock(zk, '/lock').acquire()
      const error = await new Lock(zk, '/lock').acquire({ signal: AbortSignal.abort() }).catch((error) => error)
      console.log((await zk.children('/lock')).length, error instanceof ZooKeeperError)
      await zk.close()
      await ensemble[Symbol.asyncDispose]()
    })`
  expect(await runNode('--eval', program)).toMatchObject({ stdout: '1 true\n', stderr: '' })
})

test('a bundler makes an ES module with one client, and without the server', async () => {
  const program = `import { ZooKeeper } from 'tskeeper/client'
    const { Lock } = require('tskeeper/recipes')
    console.log(new Lock(new ZooKeeper('localhost'), '/lock').path, ZooKeeper === require('tskeeper/client').ZooKeeper)`
  write('unbundled.js', program)
  const { output } = await build({ cwd: project, input: './unbundled.js', platform: 'node', output: { file: 'bundled.mjs' } })
  const bundled = output[0].moduleIds.filter((id) => id.startsWith(installed('dist')))
  expect(new Set(bundled)).toEqual(new Set(['client', 'portable', 'recipes'].map((name) => installed(`dist/lib/${name}.js`))))
  expect((await runNode('bundled.mjs')).stdout).toBe('/lock true\n')
})

test('stack traces point to the TypeScript sources', async () => {
  const program = "new (require('tskeeper/client').ZooKeeper)('::wrong::')"
  const { stderr } = await machine.runIn(project, 'node', '--enable-source-maps', '--eval', program)
  expect(stderr).toMatch(/connect-string\.ts:\d+/)
})

test("Vitest runs the manual's example tests, and loads each class only once", { timeout: 300_000 }, async () => {
  for (const name of ['greeting.test.mjs', 'fake-time.test.ts']) write(`vitest/${name}`, documentedFile(name))
  write('vitest/identity.test.mjs', identityTest('vitest'))
  const report = join(project, 'report.json')
  await runNode(tool('vitest/vitest.mjs'), 'run', '--dir', 'vitest', '--reporter', 'json', '--outputFile', report)
  expect(JSON.parse(readFileSync(report, 'utf8'))).toMatchObject({ numPassedTests: 3, numTotalTests: 3 })
})

test("Jest runs the manual's example tests, also with CommonJS and with fake timers enabled globally", {
  timeout: 300_000,
}, async () => {
  write('modules/greeting.test.mjs', documentedFile('greeting.test.mjs').replace("'vitest'", "'@jest/globals'"))
  write('modules/identity.test.mjs', identityTest('@jest/globals'))
  write('commonjs/greeting.test.js', documentedFile('greeting.test.js'))
  const jest = [tool('jest/bin/jest.js'), '--runInBand']
  const passed = async (...words: string[]): Promise<string | undefined> =>
    /^Tests: +(.*)$/m.exec((await runNode(...words)).stderr)?.[1]
  expect(await passed('--experimental-vm-modules', ...jest, 'modules/')).toBe('2 passed, 2 total')
  expect(await passed(...jest, 'commonjs/')).toBe('1 passed, 1 total')
  expect(await passed(...jest, 'commonjs/', '--config', '{ "fakeTimers": { "enableGlobally": true } }')).toBe('1 passed, 1 total')
})
