import { chmodSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { makeQuorumVerifier, parseMembershipText } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import { runBlocking } from '@tskeeper/storage/disk/disk-job'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { RollingFile } from '../src/audit/rolling-file.ts'
import { DynamicConfigFiles } from '../src/config/dynamic-config-files.ts'
import { nodeRuntime } from '../src/runtime/node/node-runtime.ts'

const disk = new NodeDisk()
let directory = ''

beforeEach(() => {
  directory = mkdtempSync(`${tmpdir()}/tskeeper-modes-`)
})
afterEach(() => rmSync(directory, { recursive: true }))

function make(name: string, text: string, mode: number): string {
  const path = `${directory}/${name}`
  writeFileSync(path, text)
  chmodSync(path, mode)
  return path
}

function modeOf(path: string): string {
  return (statSync(path).mode & 0o777).toString(8)
}

function modesAfterReconfiguration(text: string, mode: number): Record<string, string> {
  const files = new DynamicConfigFiles({ disk, logger: silentLogger, configPath: make('zoo.cfg', text, mode), serverId: 1 })
  const verifier = makeQuorumVerifier(parseMembershipText('server.1=a:2888:3888\nserver.2=b:2888:3888\nversion=5', true))
  runBlocking(files.backUpMainFile())
  runBlocking(files.proposed(verifier))
  runBlocking(files.activated(verifier))
  return Object.fromEntries(readdirSync(directory).map((name) => [name.slice('zoo.'.length), modeOf(`${directory}/${name}`)]))
}

describe.runIf(process.platform !== 'win32')('file modes', () => {
  test.each([
    ['dataDir=/d', 0o600, '600'],
    ['dataDir=/d', 0o640, '640'],
    ['console.password=x', 0o644, '600'],
    ['ssl.keystore.password=x', 0o640, '600'],
  ])('a zoo.cfg with %s and mode %d is rewritten with mode %s', (text, mode, rewritten) => {
    const same = mode.toString(8)
    expect(modesAfterReconfiguration(text, mode)).toEqual({
      cfg: rewritten,
      'cfg.bak': '600',
      'cfg.dynamic.5': same,
      'cfg.dynamic.next': same,
    })
  })

  test('a new audit log is readable only by its owner, and rotation keeps a mode that an operator set', () => {
    const path = `${directory}/audit.log`
    const append = (): void => {
      const limits = { lengthMax: 8, fullFilesMax: 2, gatheringMs: 1000, waitingLengthMax: 100 }
      const file = new RollingFile({ path, ...limits, disk, timers: nodeRuntime().timers, logger: silentLogger })
      file.append('a line\n')
      file.close()
    }
    append()
    expect(modeOf(path)).toBe('600')
    chmodSync(path, 0o640)
    append()
    expect([modeOf(path), modeOf(`${path}.1`)]).toEqual(['640', '640'])
  })
})
