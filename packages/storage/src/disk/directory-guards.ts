// The guards of `Disk.guard`, for the real disk and the one in memory.

import { DiskError } from './disk.ts'
import { directoryOf } from './file-names.ts'

/** The code of a `DiskError` that a guard has caused. */
export const FOREIGN_DIRECTORY = 'FOREIGN_DIRECTORY'

export class DirectoryGuards {
  private readonly guards = new Map<string, () => boolean>()

  add(directory: string, mayChange: () => boolean): () => void {
    this.guards.set(directory, mayChange)
    return () => {
      if (this.guards.get(directory) === mayChange) this.guards.delete(directory)
    }
  }

  /** Throws if one of the files must not be changed. */
  check(...paths: readonly string[]): void {
    for (const path of paths) {
      if (this.guards.get(directoryOf(path))?.() !== false) continue
      const cause = new Error("another directory with data has taken the place of the server's own")
      throw new DiskError('change', path, Object.assign(cause, { code: FOREIGN_DIRECTORY }))
    }
  }
}
