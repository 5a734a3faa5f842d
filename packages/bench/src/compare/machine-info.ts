import { spawnSync } from 'node:child_process'
import { readFileSync, realpathSync } from 'node:fs'
import { cpus, release, totalmem } from 'node:os'

/** The machine of the measurement. */
export interface MachineInfo {
  readonly processor: string
  readonly cores: number
  readonly memoryGb: number
  readonly kernel: string
  readonly fileSystem: string
  readonly node: string
  readonly java: string
  readonly date: string
  /** The commit of this checkout. */
  readonly commit: string
}

/** Describes the machine; the servers keep their data in `directory`. */
export function readMachineInfo(directory: string): MachineInfo {
  return {
    processor: cpus()[0]?.model.trim() ?? 'unknown processor',
    cores: cpus().length,
    memoryGb: Math.round(totalmem() / 2 ** 30),
    kernel: release(),
    fileSystem: fileSystemOf(directory),
    node: process.version,
    java: javaVersion(),
    date: new Date().toISOString().slice(0, 10),
    commit: checkedOutCommit(),
  }
}

/** The commit, the machine and the version of Node, for the top of a result page. */
export function formatMachineInfo({ cores, processor, memoryGb, kernel, fileSystem, node, commit }: MachineInfo): string {
  return `Commit: ${commit}. Machine: ${cores} x ${processor}, ${memoryGb} GB, Linux ${kernel}, ${fileSystem}; Node ${node}`
}

/** The directory's file system type. Callers use it to detect tmpfs, where fsync is free and writes look too fast. */
export function fileSystemOf(directory: string): string {
  return fileSystemInMounts(realpathSync(directory), readFileSync('/proc/self/mounts', 'utf8'))
}

/** Finds the file system of a path in the text of /proc/self/mounts: the longest mount point that the path begins with. */
export function fileSystemInMounts(path: string, mounts: string): string {
  let longest = -1
  let name = 'unknown file system'
  for (const line of mounts.split('\n')) {
    const [, point, kind] = line.split(' ')
    if (point === undefined || kind === undefined || point.length < longest) continue
    if (path !== point && point !== '/' && !path.startsWith(`${point}/`)) continue
    longest = point.length
    name = kind
  }
  return name
}

function javaVersion(): string {
  const { stderr, error } = spawnSync('java', ['-version'], { encoding: 'utf8' })
  return error === undefined ? (stderr.split('\n')[0] ?? '').replaceAll('"', '') : 'no Java'
}

function checkedOutCommit(): string {
  const describe = ['describe', '--always', '--abbrev=8', '--exclude=*', '--dirty= with changes']
  const { status, stdout } = spawnSync('git', describe, { cwd: import.meta.dirname, encoding: 'utf8' })
  return status === 0 ? stdout.trim() : 'unknown'
}
