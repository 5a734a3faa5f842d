import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readCgroupCpuLimit, readCgroupMemoryBytes } from '../../../src/runtime/node/cgroup-limits.ts'

const NONE = Number.POSITIVE_INFINITY

/** A file system with these lines in /proc/self/cgroup and these files below /sys/fs/cgroup. */
function rootWith(own: string, files: Record<string, string | number>): string {
  const root = mkdtempSync(join(tmpdir(), 'tskeeper-groups-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const write = (path: string, text: string | number) => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), `${text}\n`)
  }
  write('proc/self/cgroup', own)
  for (const [path, text] of Object.entries(files)) write(`sys/fs/cgroup/${path}`, text)
  return root
}

const V1 = 'memory.limit_in_bytes'

test.each<[string, string, Record<string, string | number>, number]>([
  ['the limit of the own group applies (v2)', '0::/a/b', { 'a/memory.max': 900, 'a/b/memory.max': 500 }, 500],
  [
    'the limit of a grandparent applies',
    '0::/a/b/c',
    { 'a/memory.max': 400, 'a/b/memory.max': 'max', 'a/b/c/memory.max': 500 },
    400,
  ],
  ['the limit of the namespace root applies', '0::/', { 'memory.max': 500, 'memory.high': 'max', 'memory.low': 100 }, 500],
  ['memory.high counts as a limit', '0::/a', { 'memory.high': 300, 'a/memory.max': 500 }, 300],
  ['a namespace that the process has left is ignored', '0::/../b', { 'memory.max': 500 }, NONE],
  ['max means no limit', '0::/a', { 'a/memory.max': 'max' }, NONE],
  ['there is none without a mount', '4:memory:/a', {}, NONE],
  ['there is none without cgroups', '', { 'memory.max': 500 }, NONE],
  ['the soft limit is ignored', '4:memory:/a', { [`memory/a/${V1}`]: 500, 'memory/a/memory.soft_limit_in_bytes': 100 }, 500],
  [
    'a v1 limit applies on a hybrid system',
    '0::/\n4:memory:/a:b/c',
    { [`memory/a:b/${V1}`]: 400, [`memory/a:b/c/${V1}`]: 500 },
    400,
  ],
  [
    'the limit of a parent which a container cannot see applies',
    '4:memory:/task/c',
    { [`memory/${V1}`]: 500, 'memory/memory.stat': 'rss 1\nhierarchical_memory_limit 400\nhierarchical_memsw_limit 800' },
    400,
  ],
  [
    'the limit of a service in a container applies',
    '4:memory:/docker/c/unit',
    { [`memory/${V1}`]: 500, [`memory/unit/${V1}`]: 300 },
    300,
  ],
  [
    'a parent without use_hierarchy is ignored',
    '4:memory:/a/b',
    { [`memory/a/${V1}`]: 100, 'memory/a/memory.use_hierarchy': 0, [`memory/a/b/${V1}`]: 500 },
    500,
  ],
])('cgroup memory limit: %s', (_, own, files, limit) => {
  expect(readCgroupMemoryBytes(rootWith(own, files))).toBe(limit)
})

const quota = (directory: string, us: number) => ({
  [`${directory}/cpu.cfs_quota_us`]: us,
  [`${directory}/cpu.cfs_period_us`]: 100_000,
})

test.each<[string, string, Record<string, string | number>, number]>([
  ['the limit of a parent (v2) applies', '0::/a/b', { 'a/cpu.max': '75000 50000', 'a/b/cpu.max': '400000 100000' }, 1.5],
  ['max means no limit', '0::/', { 'cpu.max': 'max 100000', 'cpu.weight': 1 }, NONE],
  [
    'the limit of a parent (v1) applies',
    '3:cpuset:/x\n2:cpu,cpuacct:/a/b',
    { ...quota('cpu,cpuacct/a', 200_000), ...quota('cpu,cpuacct/a/b', -1) },
    2,
  ],
  ['the limit of a container applies', '2:cpuacct,cpu:/docker/c', quota('cpu', 50_000), 0.5],
  ['-1 means no limit', '2:cpu:/', { ...quota('cpu', -1), 'cpu/cpu.shares': 2 }, NONE],
])('cgroup CPU quota: %s', (_, own, files, processors) => {
  expect(readCgroupCpuLimit(rootWith(own, files))).toBe(processors)
})
