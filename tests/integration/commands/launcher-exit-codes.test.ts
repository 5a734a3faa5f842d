// Supervisors and cron jobs learn of a failure only from the exit code, so no launcher may swallow it.

import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { makeInstallation } from '../../support/installation.ts'

const INSTALLATION = makeInstallation()
const BIN = join(INSTALLATION, 'bin')
const env = { PATH: process.env['PATH'], ZOOCFGDIR: INSTALLATION, ZOO_LOG_DIR: INSTALLATION }

// The program is replaced, so that each launcher meets the same failure.
const STAND_IN = join(INSTALLATION, 'stand-in')
mkdirSync(STAND_IN)
writeFileSync(join(STAND_IN, 'node'), '#!/bin/sh\ncase "$*" in *" container"*) exit 0 ;; *) exit 7 ;; esac\n', { mode: 0o755 })
const failing = { ...env, PATH: `${STAND_IN}:${env.PATH}` }

afterAll(() => rmSync(INSTALLATION, { recursive: true, force: true }))

test.each(readdirSync(BIN).filter((name) => name !== 'zkEnv.sh'))("%s passes the program's exit code on", (name) => {
  expect(spawnSync(join(BIN, name), ['argument'], { cwd: INSTALLATION, env: failing }).status).toBe(7)
})

test.runIf(existsSync('/usr/bin/setsid'))("as process 1, the image's entry point passes the server's exit code on", () => {
  const script = readFileSync(new URL('../../../docker/entrypoint.sh', import.meta.url), 'utf8')
  const asFirst = script.replace('case "$$ $*" in', () => 'case "1 $*" in')
  const path = join(BIN, '..', 'stand-in', 'entrypoint.sh')
  writeFileSync(path, asFirst)

  expect(asFirst).not.toBe(script)
  expect(spawnSync('sh', [path, join(BIN, 'zkServer.sh'), 'start-foreground'], { env: failing })).toMatchObject({
    status: 7,
    stderr: Buffer.alloc(0),
  })
})
