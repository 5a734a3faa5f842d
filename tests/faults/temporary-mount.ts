// Small temporary file systems, which can be full or fail. Needs the right to mount (root).

import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ServerProcess } from '../support/server-process.ts'

const UNMOUNT = 'umount'

const mounted = new Set<string>()

process.once('exit', () => {
  // Newest first, because a file system inside another must be unmounted before it.
  for (const path of [...mounted].reverse()) spawnSync(UNMOUNT, ['--lazy', path])
})

/** A file system in memory with a limited size. */
export class MemoryMount {
  readonly path: string = mkdtempSync(join(tmpdir(), 'tskeeper-mount-'))
  #isCovered = false

  constructor(sizeMiB: number) {
    mount(['-t', 'tmpfs', '-o', `size=${sizeMiB}m`, 'tmpfs', this.path])
  }

  resize(sizeMiB: number): void {
    run('mount', ['-o', `remount,size=${sizeMiB}m`, this.path])
  }

  /** Shrinks the file system before filling it, so that the call takes only milliseconds. */
  fill(): void {
    const { blocks, bfree, bsize } = statfsSync(this.path)
    this.resize(Math.ceil(((blocks - bfree) * bsize) / 2 ** 20) + 1)
    this.leaveBytes(0)
  }

  /** Fills the file system except for `freeBytes`. This and the next two methods return a function that undoes their work. */
  leaveBytes(freeBytes: number): () => void {
    const { bavail, bsize } = statfsSync(this.path)
    const filler = join(this.path, 'filler')
    // Another writer may take the last blocks first.
    run('dd', ['if=/dev/zero', `of=${filler}`, `bs=${bsize}`, `count=${bavail - Math.ceil(freeBytes / bsize)}`], [0, 1])
    return () => rmSync(filler)
  }

  leaveNoInodes(): () => void {
    const { files, ffree } = statfsSync(this.path)
    run('mount', ['-o', `remount,nr_inodes=${files - ffree}`, this.path])
    return () => run('mount', ['-o', `remount,nr_inodes=${files}`, this.path])
  }

  /** Covers the file system with a read-only view, because open files prevent a remount. They stay writable. */
  makeReadOnly(): () => void {
    run('mount', ['-o', 'bind,ro', this.path, this.path])
    this.#isCovered = true
    return () => this.#uncover()
  }

  #uncover(): void {
    if (this.#isCovered) run(UNMOUNT, ['--lazy', this.path])
    this.#isCovered = false
  }

  remove(): void {
    this.#uncover()
    unmount(this.path)
    rmSync(this.path, { recursive: true })
  }
}

/** The number of the system call that shuts down an ext4 file system, and the mode that drops unsynced data. */
const EXT4_SHUTDOWN = 0x8004587d
const SHUTDOWN_WITHOUT_FLUSH = 2

/**
 * An ext4 file system that can fail like a disconnected disk: from one moment on, writes and syncs return EIO. Unsynced data is lost, as in
 * a power failure; synced data is there after `repair`.
 */
export class FailingMount {
  readonly path: string
  readonly #memory: MemoryMount
  readonly #image: string

  constructor(sizeMiB: number) {
    this.#memory = new MemoryMount(sizeMiB + 8)
    this.#image = join(this.#memory.path, 'image')
    this.path = join(this.#memory.path, 'disk')
    mkdirSync(this.path)
    writeFileSync(this.#image, '')
    truncateSync(this.#image, sizeMiB << 20)
    run('mkfs.ext4', ['-q', '-F', this.#image])
    mount(['-o', 'loop', this.#image, this.path])
  }

  /** Syncs all data, for files that must exist before the test starts. */
  sync(): void {
    run('sync', ['-f', this.path])
  }

  fail(): void {
    // Node cannot make this call; perl is on every Debian system.
    const call = `sysopen(my $file, $ARGV[0], 0) or die; my $way = pack("L", ${SHUTDOWN_WITHOUT_FLUSH}); ioctl($file, ${EXT4_SHUTDOWN}, $way) or die $!`
    run('perl', ['-e', call, this.path])
  }

  /** Mounts the file system again and recovers its journal, like the next start of the machine. */
  repair(): void {
    unmount(this.path)
    // 1 means that fsck corrected errors, which is normal here.
    run('e2fsck', ['-f', '-y', this.#image], [0, 1])
    mount(['-o', 'loop', this.#image, this.path])
  }

  remove(): void {
    unmount(this.path)
    this.#memory.remove()
  }
}

/**
 * Makes the disk fail between two steps of the process. Otherwise a sync that is inside the kernel at that moment could report
 * success without its data, which no server can detect.
 */
export async function failDiskUnder(server: ServerProcess, disk: FailingMount): Promise<void> {
  await server.freeze()
  disk.fail()
  server.thaw()
}

function mount(mountArguments: readonly string[]): void {
  run('mount', mountArguments)
  mounted.add(mountArguments.at(-1) ?? '')
}

function unmount(path: string): void {
  run(UNMOUNT, [path])
  mounted.delete(path)
}

function run(command: string, commandArguments: readonly string[], accepted: readonly number[] = [0]): void {
  const result = spawnSync(command, commandArguments, { encoding: 'utf8' })
  if (result.status !== null && accepted.includes(result.status)) return
  const reason = result.error?.message ?? `${result.stderr}${result.stdout}`.trim()
  throw new Error(
    `these cases mount small file systems of their own, as root; "${command} ${commandArguments.join(' ')}" failed: ${reason}`,
  )
}
