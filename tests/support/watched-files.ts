// Observes and disturbs the calls of `node:fs` below one directory, and knows what a power cut would leave of it. The simulator's
// disk replaces the code that makes these calls, so only tests with this class notice if one is missing.

import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join, relative, resolve } from 'node:path'

const FUNCTIONS = {
  open: ['open', 'openSync'],
  close: ['close', 'closeSync'],
  read: ['read', 'readSync', 'readFileSync'],
  write: ['write', 'writeSync', 'writeFileSync'],
  sync: ['fsync', 'fsyncSync', 'fdatasync', 'fdatasyncSync'],
  truncate: ['ftruncate', 'ftruncateSync'],
  rename: ['rename', 'renameSync'],
  remove: ['unlink', 'unlinkSync', 'rmdir', 'rmdirSync'],
  mkdir: ['mkdir', 'mkdirSync'],
  chmod: ['fchmod', 'fchmodSync', 'chmodSync'],
  chown: ['fchown', 'fchownSync'],
} as const

export type Operation = keyof typeof FUNCTIONS
type Call = (...args: unknown[]) => unknown
/** The bytes of a file, or the inodes in a directory by their names. */
type Content = Buffer | ReadonlyMap<string, bigint>

export interface HeldSync {
  /** The file or directory, relative to the watched directory. */
  readonly name: string
  readonly descriptor: number
  /** Carries the sync out, or fails it with this error code. */
  end(code?: string): void
}

export class WatchedFiles implements Disposable {
  /** Lines such as `sync a/b`, in the order in which the calls began. */
  readonly calls: string[] = []
  /** The mode that each file had when it was first opened. The umask is 0 meanwhile, so that it hides no mistake. */
  readonly firstModes: Map<string, number> = new Map()
  /** The files that were renamed before their content was durable. */
  readonly renamedEarly: string[] = []
  readonly openDescriptors: Set<number> = new Set()
  /** Makes longer reads and writes short. */
  bytesMax: number = Number.POSITIVE_INFINITY
  /** While this is true, asynchronous syncs wait for `nextSync`. */
  isHolding = false

  private readonly directory: string
  private readonly held: HeldSync[] = []
  private readonly failures: { readonly operation: Operation; readonly code: string; skipCount: number }[] = []
  /** The content of each inode at the start of its last successful sync. */
  private readonly durable = new Map<bigint, Content>()
  /** Opened with `O_DSYNC`. A write to one of these is also a sync, of its own range. */
  private readonly durableDescriptors = new Set<number>()
  /** These inodes are kept open, so that the system does not reuse their numbers. */
  private readonly pinned = new Set<bigint>()
  private readonly restore: (() => void)[] = []
  private onHeld: () => void = () => {}
  /** True during calls that Node or this class make, and after the disposal: some of Node's modules keep the functions. */
  private isBypassed = false

  /** All that is in the directory now counts as durable. */
  constructor(directory: string) {
    this.directory = directory
    for (const name of this.names()) this.durable.set(this.inodeOf(name), this.contentOf(name))
    const umask = process.umask(0)
    this.restore.push(() => process.umask(umask))
    for (const operation of Object.keys(FUNCTIONS) as Operation[])
      for (const method of FUNCTIONS[operation]) {
        const real = fs[method] as Call
        Reflect.set(fs, method, (...args: unknown[]) =>
          this.isBypassed ? real(...args) : this.intercept(operation, method, real, args),
        )
        this.restore.push(() => Reflect.set(fs, method, real))
      }
    syncBuiltinESMExports()
  }

  /** Fails one call of the operation, after `skipCount` that succeed. */
  fail(operation: Operation, code: string, skipCount = 0): void {
    this.failures.push({ operation, code, skipCount })
  }

  /** The oldest sync that is held, or the next one. */
  async nextSync(): Promise<HeldSync> {
    while (this.held.length === 0)
      await new Promise<void>((wake) => {
        this.onHeld = wake
      })
    return this.held.shift() as HeldSync
  }

  /** Stops holding, and carries out the syncs that wait. */
  release(): void {
    this.isHolding = false
    for (const sync of this.held.splice(0)) sync.end()
  }

  /** The files whose content, and the directories whose entries, a power cut could change. */
  unsynced(): string[] {
    return this.bypass(() => this.names().filter((name) => !this.isDurable(name)))
  }

  /** Writes to `target` what a power cut leaves for certain. */
  copyDurable(target: string, inode: bigint = this.inodeOf('.')): void {
    const content = this.durable.get(inode)
    // An inode that was never synced is an empty file or directory, and no reader misses those.
    if (content === undefined) return
    if (content instanceof Uint8Array) fs.writeFileSync(target, content)
    else {
      fs.mkdirSync(target, { recursive: true })
      for (const [name, child] of content) this.copyDurable(join(target, name), child)
    }
  }

  [Symbol.dispose](): void {
    this.release()
    this.isBypassed = true
    for (const step of this.restore.splice(0)) step()
    syncBuiltinESMExports()
  }

  private intercept(operation: Operation, method: string, real: Call, args: unknown[]): unknown {
    const name = this.bypass(() => this.nameOf(args[0]))
    // A file that was removed has no name, but must be closed, too.
    if (operation === 'close') this.openDescriptors.delete(Number(args[0]))
    if (name === null) return real(...args)
    const isDurableWrite = operation === 'write' && this.durableDescriptors.has(Number(args[0]))
    const kind = isDurableWrite ? 'sync' : operation
    this.calls.push(`${kind} ${name}`)
    const done = method.endsWith('Sync') ? null : (args.pop() as (error: unknown, ...results: unknown[]) => void)
    if (/^(read|write)(Sync)?$/.test(method) && args[1] instanceof Uint8Array) {
      const [, bytes, offset = 0, length = args[1].length - Number(offset), position = null] = args
      args.splice(1, 4, bytes, offset, Math.min(Number(length), this.bytesMax), position)
    }
    if (operation === 'rename' && !this.bypass(() => this.isDurable(name))) this.renamedEarly.push(name)
    const synced = operation === 'sync' ? this.bypass(() => [this.inodeOf(name), this.contentOf(name)] as const) : null
    const succeeded = (result: unknown): void => {
      if (synced !== null) this.durable.set(...synced)
      if (isDurableWrite) this.bypass(() => this.syncRange(name, Number(args[4]), Number(result)))
      if (operation === 'open') this.opened(name, Number(result), args[1])
    }
    const run = (code: string | undefined): unknown => {
      if (code !== undefined) {
        // As on Linux, a failed close releases the descriptor.
        if (operation === 'close') this.bypass(() => fs.closeSync(Number(args[0])))
        const error = Object.assign(new Error(`${code}: failed for a test, ${operation}`), { code, syscall: operation })
        if (done === null) throw error
        return setImmediate(done, error)
      }
      if (done !== null)
        return real(...args, (error: unknown, ...results: unknown[]) => {
          if (error === null) succeeded(results[0])
          done(error, ...results)
        })
      const result = this.bypass(() => real(...args))
      succeeded(result)
      return result
    }
    if (done === null || kind !== 'sync' || !this.isHolding) return run(this.takeFailure(kind))
    this.held.push({ name, descriptor: Number(args[0]), end: run })
    return this.onHeld()
  }

  private takeFailure(operation: Operation): string | undefined {
    const index = this.failures.findIndex((failure) => failure.operation === operation)
    const failure = this.failures[index]
    return failure === undefined || failure.skipCount-- > 0 ? undefined : this.failures.splice(index, 1)[0]?.code
  }

  private syncRange(name: string, position: number, length: number): void {
    const before = (this.durable.get(this.inodeOf(name)) ?? Buffer.alloc(0)) as Buffer
    const after = Buffer.concat([before], Math.max(before.length, position + length))
    after.set((this.contentOf(name) as Buffer).subarray(position, position + length), position)
    this.durable.set(this.inodeOf(name), after)
  }

  private opened(name: string, descriptor: number, flags: unknown): void {
    if (Number(flags) & fs.constants.O_DSYNC) this.durableDescriptors.add(descriptor)
    else this.durableDescriptors.delete(descriptor)
    this.openDescriptors.add(descriptor)
    if (!this.firstModes.has(name)) this.firstModes.set(name, fs.fstatSync(descriptor).mode & 0o777)
  }

  private bypass<T>(work: () => T): T {
    const { isBypassed } = this
    this.isBypassed = true
    try {
      return work()
    } finally {
      this.isBypassed = isBypassed
    }
  }

  /** The present name of a path or a descriptor; null outside the directory. */
  private nameOf(target: unknown): string | null {
    if (typeof target === 'string') {
      const name = relative(this.directory, resolve(target))
      return name.startsWith('..') ? null : name || '.'
    }
    if (typeof target !== 'number') return null
    const { dev, ino } = fs.fstatSync(target, { bigint: true })
    if (dev !== fs.statSync(this.directory, { bigint: true }).dev) return null
    return this.names().find((name) => this.inodeOf(name) === ino) ?? null
  }

  private names(): string[] {
    return ['.', ...fs.readdirSync(this.directory, { recursive: true, encoding: 'utf8' }).sort()]
  }

  private inodeOf(name: string): bigint {
    const path = join(this.directory, name)
    const stats = fs.lstatSync(path, { bigint: true, throwIfNoEntry: false })
    if (stats === undefined) return -1n
    if (!this.pinned.has(stats.ino) && (stats.isFile() || stats.isDirectory())) {
      const descriptor = fs.openSync(path, 'r')
      this.pinned.add(stats.ino)
      this.restore.push(() => fs.closeSync(descriptor))
    }
    return stats.ino
  }

  private contentOf(name: string): Content {
    const path = join(this.directory, name)
    const stats = fs.lstatSync(path, { throwIfNoEntry: false })
    if (stats?.isDirectory()) return new Map(fs.readdirSync(path).map((entry) => [entry, this.inodeOf(join(name, entry))]))
    return stats?.isFile() ? fs.readFileSync(path) : Buffer.alloc(0)
  }

  private isDurable(name: string): boolean {
    const now = this.contentOf(name)
    const durable = this.durable.get(this.inodeOf(name))
    if (now instanceof Uint8Array) return durable instanceof Uint8Array ? now.equals(durable) : now.length === 0
    if (durable === undefined || durable instanceof Uint8Array) return now.size === 0
    return now.size === durable.size && [...now].every(([entry, inode]) => durable.get(entry) === inode)
  }
}
