// Runs the manual's lines for pnpm, Yarn and Bun. `repository.test.ts` runs those for npm.

import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import { installRuntime } from '../runtimes/runtimes.ts'
import { commandInRow } from './install-steps.ts'
import { CleanMachine, releasedTarball } from './released.ts'

const SYSTEM = `${process.platform}-${process.arch}`

/** `run` starts a script in the project, and `exec` a program of a dependency. */
const MANAGERS = [
  { name: 'pnpm 10', packageName: 'pnpm', version: '10', program: 'bin/pnpm.cjs', run: 'node', exec: 'pnpm exec' },
  { name: 'pnpm 12', packageName: `@pnpm/exe.${SYSTEM}`, version: '12', program: 'pnpm', run: 'node', exec: 'pnpm exec' },
  { name: 'Yarn 1', packageName: 'yarn', version: '1', program: 'bin/yarn.js', run: 'node', exec: 'yarn' },
  { name: 'Yarn 4', packageName: '@yarnpkg/cli-dist', version: '4', program: 'bin/yarn.js', run: 'yarn node', exec: 'yarn' },
  { name: 'Bun', packageName: `@oven/bun-${SYSTEM}`, version: '>=1.5', program: 'bin/bun', run: 'bun', exec: 'bun run' },
]

const PROGRAM = `import { connect } from 'tskeeper/client'
import { FifoQueue, textCodec } from 'tskeeper/recipes'
import { startServer } from 'tskeeper/testing'
const server = await startServer()
const zk = await connect(server.connectString)
const queue = new FifoQueue(zk, '/jobs', { codec: textCodec })
const stop = new AbortController()
await queue.put('it works')
await queue.process((job) => stop.abort(console.log(job)), { signal: stop.signal })
await zk.close()
await server[Symbol.asyncDispose]()`

test.concurrent.each(MANAGERS)('$name installs the libraries and the command', { timeout: 300_000 }, async (manager) => {
  using machine = new CleanMachine({ isOnline: true })
  const label = manager.name.replace(/ \d+$/, '')
  symlinkSync(installRuntime(manager).command[0], join(machine.home, 'programs', label.toLowerCase()))
  const project = join(machine.home, 'project')
  const tarball = basename(releasedTarball())
  mkdirSync(project)
  copyFileSync(releasedTarball(), join(project, tarball))
  writeFileSync(join(project, 'package.json'), '{ "name": "project", "private": true }')
  writeFileSync(join(project, 'main.mjs'), PROGRAM)
  const sh = async (command: string): Promise<string> => (await machine.mustIn(project, 'sh', '-c', command)).stdout
  await sh(commandInRow(label))
  expect(await sh(`${manager.run} main.mjs`)).toBe('it works\n')
  expect(await sh(`${manager.exec} tskeeper version`)).toContain(/[\d.]+\d/.exec(tarball)?.[0])
  expect(await sh('find . -type d -name rolldown')).toBe('')
})
