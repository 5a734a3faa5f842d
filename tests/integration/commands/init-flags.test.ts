import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'

const LAUNCHER = fileURLToPath(new URL('../../../bin/tskeeper', import.meta.url))

test.runIf(process.platform !== 'win32')(
  'init --from keeps the flags that the launcher gets from a script with conditions',
  () => {
    const directory = mkdtempSync(join(tmpdir(), 'tskeeper-flags-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const at = (name: string) => join(directory, name)
    writeFileSync(at('zoo.cfg'), `dataDir=${at('data')}\nclientPort=2181\n`)
    writeFileSync(at('java.env'), 'false && JVMFLAGS=-Dzookeeper.skipACL=yes\n. "$ZOOCFGDIR/security.env"\n')
    writeFileSync(at('security.env'), 'SERVER_JVMFLAGS="-Dzookeeper.maxCnxns=7 -Djava.net.preferIPv4Stack=true"\n')
    const words = ['init', at('new'), '--members', '127.0.0.1', '--from', at('zoo.cfg')]
    const init = (ZOOCFGDIR: string) => spawnSync(LAUNCHER, words, { env: { ...process.env, ZOOCFGDIR } }).status

    expect([init(''), init(directory)]).toEqual([1, 0])
    expect(readFileSync(at('new/server-1/zoo.cfg'), 'utf8').match(/^(skipACL|maxCnxns|listenOn).*/gm)).toEqual([
      'maxCnxns=7',
      'listenOnIPv4Only=true',
    ])
  },
  30_000,
)
