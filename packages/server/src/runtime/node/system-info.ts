import { accessSync, constants, readdirSync, readFileSync, type Stats, statSync } from 'node:fs'
import { arch, availableParallelism, hostname, release, totalmem, type, userInfo } from 'node:os'
import { dirname } from 'node:path'
import { type DiskJob } from '@tskeeper/storage/disk/disk-job'
import { fsCall } from '@tskeeper/storage/disk/node-fs-calls'
import { readCgroupCpuLimit, readCgroupMemoryBytes } from './cgroup-limits.ts'

/** Information about the machine and the process. */
export interface EnvironmentView {
  readonly hostName: string
  /** Version and name of the JavaScript runtime. */
  readonly runtimeVersion: string
  readonly runtimeName: string
  readonly osName: string
  readonly osArchitecture: string
  readonly osVersion: string
  readonly userName: string
  readonly userHome: string
  readonly workingDirectory: string
  /** The JavaScript heap: its unused part, its limit, and its currently reserved size. */
  readonly memoryFreeBytes: number
  readonly memoryMaxBytes: number
  readonly memoryTotalBytes: number
}

/** Describes the machine and the process for operators. */
export function describeEnvironment(): EnvironmentView {
  const heap = process.getBuiltinModule('node:v8').getHeapStatistics()
  const { username, homedir } = processUser()
  return {
    hostName: hostname(),
    runtimeVersion: process.version,
    runtimeName: 'Node.js',
    osName: type(),
    osArchitecture: arch(),
    osVersion: release(),
    userName: username,
    userHome: homedir,
    workingDirectory: process.cwd(),
    memoryFreeBytes: heap.heap_size_limit - heap.used_heap_size,
    memoryMaxBytes: heap.heap_size_limit,
    memoryTotalBytes: heap.total_heap_size,
  }
}

/** The user that the process runs as. In a container, its uid may have no name. */
export function processUser(): { readonly username: string; readonly homedir: string } {
  try {
    return userInfo()
  } catch {
    return { username: process.env['USER'] ?? String(process.getuid?.() ?? '?'), homedir: process.env['HOME'] ?? '?' }
  }
}

/**
 * Whether both paths lead to the same directory, for example through links or mounts. False if one is missing, as with an
 * in-memory disk.
 */
export function isSameDirectory(one: string, other: string): boolean {
  try {
    const first = statSync(one, { bigint: true })
    const second = statSync(other, { bigint: true })
    // Some network file systems have no inode numbers.
    return first.ino !== 0n && first.ino === second.ino && first.dev === second.dev
  } catch {
    return false
  }
}

const OTHERS_READ = 0o004
const OTHERS_ENTER = 0o001

/** Whether every user of the machine can read the file, or enter the directory. False if that is unknown, as on Windows. */
export function* isWorldReadable(path: string): DiskJob<boolean> {
  if (process.platform === 'win32') return false
  try {
    for (let ancestor = yield* fsCall<string>('realpath', path); ; ancestor = dirname(ancestor)) {
      const stats = yield* fsCall<Stats>('stat', ancestor)
      if ((stats.mode & (stats.isDirectory() ? OTHERS_ENTER : OTHERS_READ)) === 0) return false
      if (ancestor === dirname(ancestor)) return true
    }
  } catch {
    // The path is missing, or on an in-memory disk.
    return false
  }
}

export function isRunningAsRoot(): boolean {
  return process.getuid?.() === 0
}

/** The memory that the process may use: the container's limit, or the machine's total. */
export function readMemoryMaxBytes(): number {
  return Math.min(totalmem(), readCgroupMemoryBytes())
}

/** The number of whole processors that the process may use. */
export function countProcessors(): number {
  return Math.max(1, Math.min(availableParallelism(), Math.floor(readCgroupCpuLimit())))
}

/** The number of open file descriptors; null on systems without `/proc`. */
export function countOpenFiles(): number | null {
  try {
    // Since Linux 6.2 the directory's size is the count; before, it is 0. Listing 20,000 descriptors takes 30 ms.
    return statSync('/proc/self/fd').size || readdirSync('/proc/self/fd').length
  } catch {
    return null
  }
}

/** The limit on open file descriptors; null if it is unknown. */
export function readOpenFilesMax(): number | null {
  try {
    const line = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))
    return line === null ? null : Number(line[1])
  } catch {
    return null
  }
}

/** False for a missing file, a pipe or a device. */
export function isRegularFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() === true
}

/** Throws the system's error, which tells a read-only mount from a missing permission. */
export function requireWritable(path: string): void {
  accessSync(path, constants.W_OK)
}
