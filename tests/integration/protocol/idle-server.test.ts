// What an idle server keeps in memory, counted instead of measured. A thread takes 10 MB, and so do thirty more modules.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createServerDirectory, startServer } from '../../support/server-process.ts'

/** Reports after ten background writes, which the server's heartbeat makes in as many seconds. */
const PRELOAD = `
  const fs = require('node:fs'), { write } = fs, report = { workerCount: 0, files: [] }
  process.on('worker', () => report.workerCount++)
  let writeCount = 0
  fs.write = (...args) => {
    if (args[0] > 2 && ++writeCount === 10) {
      const session = new (require('node:inspector').Session)()
      session.on('Debugger.scriptParsed', ({ params }) => params.url.includes('/bundle/') && report.files.push(params.url))
      session.connect()
      session.post('Debugger.enable')
      session.disconnect()
      fs.writeFileSync(__dirname + '/report.tmp', JSON.stringify(report))
      fs.renameSync(__dirname + '/report.tmp', __dirname + '/report.json')
    }
    return write(...args)
  }
  require('node:module').syncBuiltinESMExports()`

test('an idle server starts no thread, and loads about a dozen files', async () => {
  const directory = createServerDirectory('idle')
  const preload = join(directory, 'preload.cjs')
  const report = join(directory, 'report.json')
  writeFileSync(preload, PRELOAD)
  const server = await startServer({
    target: 'ours',
    directory,
    config: { ioThreads: null },
    environment: { NODE_FLAGS: `--require ${preload}` },
  })
  onTestFinished(async () => void (await server.kill()))
  await expect.poll(() => existsSync(report), { timeout: 90_000 }).toBe(true)
  const { workerCount, files } = JSON.parse(readFileSync(report, 'utf8'))
  expect(workerCount).toBe(0)
  expect(files).toContainEqual(expect.stringMatching(/\/server\.js$/))
  expect(files.length, files.join('\n')).toBeLessThanOrEqual(14)
}, 120_000)
