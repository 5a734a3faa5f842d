// Limits the CPU time of processes with Linux control groups, so that each server behaves as if it had its own small machine.
// Needs root.

import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** The throttling period. It is short, so that clients hardly notice the pauses. */
const PERIOD_US = 50_000

/** The directory of the cgroup hierarchy that controls the CPU, and its cgroup version. */
export interface CgroupHierarchy {
  readonly directory: string
  readonly version: 1 | 2
}

/** A share of one processor for some processes and all their children. */
export class CpuQuota {
  private readonly directory: string
  private readonly version: 1 | 2

  /** Creates the cgroup, which has no CPU limit until `limit` is called. */
  constructor(name: string) {
    const hierarchy = findCgroupHierarchy(readFileSync('/proc/self/mounts', 'utf8'), readControllers)
    if (hierarchy === null) throw new Error('no cgroup with a CPU controller is mounted: see "mount | grep cgroup"')
    this.directory = join(hierarchy.directory, name)
    try {
      if (hierarchy.version === 2) writeFileSync(join(hierarchy.directory, 'cgroup.subtree_control'), '+cpu')
      mkdirSync(this.directory)
    } catch (cause) {
      throw new Error(`cannot create the cgroup ${this.directory}: limiting CPU time needs root`, { cause })
    }
    this.version = hierarchy.version
  }

  /** Adds the process, its threads and its later children. */
  add(processId: number): void {
    writeFileSync(join(this.directory, 'cgroup.procs'), String(processId))
  }

  /** Limits the cgroup to this many cores, which may be a fraction. */
  limit(cores: number): void {
    const quotaUs = Math.round(cores * PERIOD_US)
    if (this.version === 2) writeFileSync(join(this.directory, 'cpu.max'), `${quotaUs} ${PERIOD_US}`)
    else {
      writeFileSync(join(this.directory, 'cpu.cfs_period_us'), String(PERIOD_US))
      writeFileSync(join(this.directory, 'cpu.cfs_quota_us'), String(quotaUs))
    }
  }

  /** Removes the group. Its processes must have ended. */
  remove(): void {
    rmdirSync(this.directory)
  }
}

/** Finds the hierarchy in the text of /proc/self/mounts. `controllersOf` returns the controllers of a cgroup v2 directory. */
export function findCgroupHierarchy(
  mounts: string,
  controllersOf: (directory: string) => readonly string[],
): CgroupHierarchy | null {
  for (const line of mounts.split('\n')) {
    const [, directory = '', kind, options = ''] = line.split(' ')
    if (kind === 'cgroup' && options.split(',').includes('cpu')) return { directory, version: 1 }
    if (kind === 'cgroup2' && controllersOf(directory).includes('cpu')) return { directory, version: 2 }
  }
  return null
}

function readControllers(directory: string): string[] {
  return readFileSync(join(directory, 'cgroup.controllers'), 'utf8').trim().split(' ')
}
