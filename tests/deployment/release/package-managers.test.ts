// Runs the manual's lines for pnpm, Yarn and Bun against this repository. `repository.test.ts` runs the line for npm.

import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { installRuntime } from '../runtimes/runtimes.ts'
import { CleanMachine, REPOSITORY } from './released.ts'

const SOURCE = `git+file://${REPOSITORY.replace(/\/$/, '')}`
const BUILD_TIMEOUT_MS = 600_000
const SYSTEM = `${process.platform}-${process.arch}`
const PACK = `npm pack ${SOURCE}`
/** At night, the test also covers the older managers, and the lines that need a build of their own. */
const IS_NIGHTLY = process.env['TSKEEPER_GIT_DEPENDENCIES'] !== undefined

/** `run` starts a script in the project, and `exec` a program of a dependency. */
const MANAGERS = [
  { name: 'pnpm 10', packageName: 'pnpm', version: '10', program: 'bin/pnpm.cjs', run: 'node', exec: 'pnpm exec' },
  { name: 'pnpm 12', packageName: `@pnpm/exe.${SYSTEM}`, version: '12', program: 'pnpm', run: 'node', exec: 'pnpm exec' },
  { name: 'Yarn 1', packageName: 'yarn', version: '1', program: 'bin/yarn.js', run: 'node', exec: 'yarn' },
  { name: 'Yarn 4', packageName: '@yarnpkg/cli-dist', version: '4', program: 'bin/yarn.js', run: 'yarn node', exec: 'yarn' },
  { name: 'Bun', packageName: `@oven/bun-${SYSTEM}`, version: '>=1.5', program: 'bin/bun', run: 'bun', exec: 'bun run' },
].filter(({ name }) => IS_NIGHTLY || !['pnpm 10', 'Yarn 1'].includes(name))

const PROGRAM = `import { connect } from 'tskeeper/client'
import { FifoQueue, textCodec } from 'tskeeper/recipes'
import { startServer } from 'tskeeper/testing'
const server = await startServer()
const zk = await connect(server.connectString)
const [queue, stop] = [new FifoQueue(zk, '/jobs', { codec: textCodec }), new AbortController()]
await queue.put('it works')
await queue.process((job) => stop.abort(console.log(job)), { signal: stop.signal })
await zk.close()
await server[Symbol.asyncDispose]()`

const page = readFileSync(join(REPOSITORY, 'docs/using/install.md'), 'utf8').replaceAll('git+file:///path/to/tskeeper', SOURCE)
const rows = [...page.matchAll(/^\| ([\w ]+) \| `(.+ add .+)` \|$/gm)].map(([, label = '', line = '']) => ({ label, line }))
const chosen = rows.filter(({ line }) => IS_NIGHTLY || line.includes(PACK))
const cases = MANAGERS.flatMap((manager) =>
  chosen.flatMap((row) => (manager.name.startsWith(row.label) ? { ...manager, ...row } : [])),
)

const builder = new CleanMachine({ isOnline: true })
let tarball = ''

// The lines share one build.
beforeAll(async () => {
  const { stdout } = await builder.must('sh', '-c', `npm_config_prefer_offline=true ${PACK}`)
  // npm announces the script `prepare` before it prints the file's name.
  tarball = stdout.trim().split('\n').at(-1) ?? ''
  expect(tarball).toMatch(/^tskeeper-[\d.]+\.tgz$/)
}, BUILD_TIMEOUT_MS)

afterAll(() => builder[Symbol.dispose]())

test('the manual has a line for each package manager', () => {
  expect(new Set(cases.map(({ name }) => name)).size).toBe(MANAGERS.length)
})

test.concurrent.each(cases)(
  '$name installs the libraries and the command: $line',
  { timeout: BUILD_TIMEOUT_MS },
  async (manager) => {
    using machine = new CleanMachine({ isOnline: true })
    symlinkSync(installRuntime(manager).command[0], join(machine.home, 'programs', /(\w+) add /.exec(manager.line)?.[1] ?? ''))
    const project = join(machine.home, 'project')
    mkdirSync(project)
    writeFileSync(join(project, 'package.json'), '{ "name": "project", "private": true }')
    writeFileSync(join(project, 'main.mjs'), PROGRAM)
    const sh = async (command: string): Promise<string> => (await machine.mustIn(project, 'sh', '-c', command)).stdout
    await sh(manager.line.replace(PACK, `cp ${join(builder.home, tarball)} .`))
    expect(await sh(`${manager.run} main.mjs`)).toBe('it works\n')
    expect(await sh(`${manager.exec} tskeeper version`)).toContain(/[\d.]+\d/.exec(tarball)?.[0])
    expect(await sh('find . -type d -name typescript')).toBe('')
  },
)
