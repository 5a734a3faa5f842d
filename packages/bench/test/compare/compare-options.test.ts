import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { UsageError } from '@tskeeper/harness/command-line'
import { expect, onTestFinished, test } from 'vitest'
import { parseBenchmarkTarget, targetCommandLine } from '../../src/compare/benchmark-target.ts'
import { COMPARE_USAGE, parseCompareOptions } from '../../src/compare/compare-options.ts'
import { failoverAndMemoryRowNames } from '../../src/compare/failover-and-memory.ts'
import { ensembleScenarios, standaloneScenarios, TYPICAL_SCENARIO_PATTERN } from '../../src/compare/load-scenarios.ts'
import { startupAndMemoryRowNames } from '../../src/compare/startup-and-memory.ts'
import { parseLoadOptions } from '../../src/load/load-options.ts'

test('by default A is Apache, B is ours, and each row runs five times for five seconds', () => {
  expect(parseCompareOptions([])).toMatchObject({
    a: 'apache',
    b: 'ours',
    repeats: 5,
    durationS: 5,
    nodes: 1000000,
    only: null,
    isTemporary: true,
  })
})

test('--quick runs everything once, and explicit options override it', () => {
  expect(parseCompareOptions(['--quick'])).toMatchObject({ repeats: 1, lifeRepeats: 1, durationS: 1, isQuick: true })
  expect(parseCompareOptions(['--quick', '--duration', '3', '--repeat', '2'])).toMatchObject({ repeats: 2, durationS: 3 })
})

test.each([
  ['--repeat 0', '--repeat 0: a whole number of at least 1'],
  ['--max-loss 100', '--max-loss 100: a number from 0 to 99'],
  ['--only (', '--only (:'],
  ['--colour red', "Unknown option '--colour'"],
])('"%s" is refused with the reason', (line, message) => {
  expect(() => parseCompareOptions(line.split(' '))).toThrow(UsageError)
  expect(() => parseCompareOptions(line.split(' '))).toThrow(message)
})

test('ensembles need at least three members, and their loads use all members with a p99 goal of 0.5', () => {
  expect(parseCompareOptions([])).toMatchObject({ ensembleSize: null })
  expect(parseCompareOptions(['--ensemble', '3'])).toMatchObject({
    ensembleSize: 3,
    nodes: 100000,
    idleKills: 10,
    loadedKills: 5,
  })
  expect(parseCompareOptions(['--ensemble', '5', '--quick', '--nodes', '2000'])).toMatchObject({ ensembleSize: 5, nodes: 2000 })
  expect(() => parseCompareOptions(['--ensemble', '2'])).toThrow('--ensemble 2: a whole number from 3 to 9 is expected')
  const rows = ensembleScenarios()
  for (const row of rows) {
    expect(parseLoadOptions(row.argv).payloadBytes).toBe(row.payloadBytes)
    expect(row.goals).toMatchObject({ p99: 0.5, throughput: expect.any(Number) })
  }
  const names = [...rows.map((row) => row.name), ...failoverAndMemoryRowNames(1000)]
  expect(new Set(names).size).toBe(names.length)
})

test('a target is a known server or a command with a placeholder for its configuration', () => {
  expect(targetCommandLine(parseBenchmarkTarget('cmd:java -jar zk.jar {cfg} -v'), '/d/zoo.cfg')).toEqual([
    'java',
    '-jar',
    'zk.jar',
    '/d/zoo.cfg',
    '-v',
  ])
  expect(targetCommandLine(parseBenchmarkTarget('cmd:serve'), '/d/zoo.cfg')).toEqual(['serve', '/d/zoo.cfg'])
  expect(targetCommandLine(parseBenchmarkTarget('apache'), '/d/zoo.cfg')).toContain('-Xmx1g')
  expect(() => parseBenchmarkTarget('etcd')).toThrow(UsageError)
  expect(() => parseBenchmarkTarget('cmd:')).toThrow(UsageError)
})

test('another checkout is a target that runs its own server', () => {
  const directory = join(tmpdir(), '0.7.0')
  expect(parseBenchmarkTarget(`ours:${directory}`)).toEqual({
    name: '0.7.0',
    command: expect.arrayContaining([expect.stringContaining(directory)]),
  })
})

test('the nightly comparison selects waiting writers, readers and idle memory, on one server and on three', () => {
  const selected = (names: string[]): string[] => names.filter((name) => TYPICAL_SCENARIO_PATTERN.test(name))
  expect(selected(standaloneScenarios(false).map(({ name }) => name))).toEqual(['get 1x1', 'get 128x1', 'set 1x1', 'set 128x1'])
  expect(selected(ensembleScenarios().map(({ name }) => name))).toEqual(['set 128x1', 'set 1x1', 'get 128x1'])
  expect(selected(startupAndMemoryRowNames(1000))).toEqual(['resident memory, idle'])
  expect(selected(failoverAndMemoryRowNames(1000))).toEqual(['resident memory of all servers, idle'])
})

test('a directory of jars is a target with the version of its server', () => {
  const directory = mkdtempSync(join(tmpdir(), 'jars-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  writeFileSync(join(directory, 'zookeeper-jute-3.9.0.jar'), '')
  expect(() => parseBenchmarkTarget(`apache:${directory}`)).toThrow('a directory with zookeeper-VERSION.jar')
  writeFileSync(join(directory, 'zookeeper-3.10.0.jar'), '')
  expect(parseBenchmarkTarget(`apache:${directory}`)).toEqual({
    name: 'Apache 3.10.0',
    command: expect.arrayContaining([join(directory, '*')]),
  })
})

test.each([true, false])('every row has a unique name and options that the generator accepts (quick: %s)', (isQuick) => {
  const rows = standaloneScenarios(isQuick)
  for (const row of rows) {
    const options = parseLoadOptions(row.argv)
    expect(options.payloadBytes).toBe(row.payloadBytes)
    expect(options.operations !== null).toBe(row.isCounted)
    if (row.hasEcho) expect(parseLoadOptions([...row.argv, '--raw']).isRaw).toBe(true)
  }
  const names = [...rows.map((row) => row.name), ...startupAndMemoryRowNames(1000)]
  expect(new Set(names).size).toBe(names.length)
})

test('the usage names each option', () => {
  for (const option of [
    'only',
    'repeat',
    'starts',
    'max-loss',
    'duration',
    'warmup',
    'quick',
    'ensemble',
    'nodes',
    'a',
    'b',
    'directory',
    'out',
    'markdown',
    'list',
  ]) {
    expect(COMPARE_USAGE).toMatch(new RegExp(`--${option}\\b`))
  }
})
