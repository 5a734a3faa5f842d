// Reads the cgroup limits of this process on Linux. Node's own values are unreliable: depending on its version, they miss the
// limit of a parent group, or report a soft limit as the hard one.

import { existsSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'

/** The lowest enforced limit of the group and its ancestors; infinite without one. `root` is the root of the file system. */
export function readCgroupMemoryBytes(root = ''): number {
  return lowestLimit(root, 'memory', (directory, isOwn) => {
    // With cgroup v1 on older kernels, a group without `use_hierarchy` does not limit its children.
    if (!isOwn && readSystemFile(`${directory}/memory.use_hierarchy`).trim() === '0') return []
    return [
      readSystemFile(`${directory}/memory.max`),
      // Above this the kernel throttles the process, which then misses its heartbeats.
      readSystemFile(`${directory}/memory.high`),
      readSystemFile(`${directory}/memory.limit_in_bytes`),
      // Cgroup v1 also reports the limit of ancestors that a container cannot see.
      /^hierarchical_memory_limit (\d+)$/m.exec(readSystemFile(`${directory}/memory.stat`))?.[1],
    ].map(Number)
  })
}

/**
 * The lowest CPU quota of the group and its ancestors, in processors; infinite without one. CPU weights and shares are ignored.
 */
export function readCgroupCpuLimit(root = ''): number {
  return lowestLimit(root, 'cpu', (directory) => {
    const [quota, period] = readSystemFile(`${directory}/cpu.max`).split(' ')
    return [
      Number(quota) / Number(period),
      Number(readSystemFile(`${directory}/cpu.cfs_quota_us`)) / Number(readSystemFile(`${directory}/cpu.cfs_period_us`)),
    ]
  })
}

/** Only positive numbers count as limits. A missing file, `max` and -1 mean unlimited. */
function lowestLimit(root: string, controller: string, limitsOf: (directory: string, isOwn: boolean) => number[]): number {
  const limits = groupDirectories(root, controller).flatMap((directory, index) => limitsOf(directory, index === 0))
  return Math.min(...limits.filter((limit) => limit > 0))
}

/** The directory of the process's group, then those of its visible ancestors. */
function groupDirectories(root: string, controller: string): string[] {
  const lines = [...readSystemFile(`${root}/proc/self/cgroup`).matchAll(/^\d+:([^:\n]*):(.*)$/gm)]
  // The cgroup v2 line names no controllers. It covers every controller that no v1 line names.
  const [, controllers, path] =
    lines.find((line) => line[1]?.split(',').includes(controller)) ?? lines.find((line) => line[1] === '') ?? []
  if (controllers === undefined || path === undefined) return []
  const mount = [controllers, controller].map((name) => posix.join(root, '/sys/fs/cgroup', name)).find(existsSync)
  const names = path.split('/').filter((name) => name !== '')
  // A group outside of the cgroup namespace is not below the mount.
  if (mount === undefined || names.includes('..')) return []
  // A container without a cgroup namespace sees the host's path, but only its own part of the hierarchy is mounted.
  const firstMounted = names.findIndex((_, index) => existsSync(posix.join(mount, ...names.slice(index))))
  const below = firstMounted < 0 ? [] : names.slice(firstMounted)
  return [...below.map((_, index) => posix.join(mount, ...below.slice(0, below.length - index))), mount]
}

/** Returns an empty string if the file cannot be read. */
export function readSystemFile(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
