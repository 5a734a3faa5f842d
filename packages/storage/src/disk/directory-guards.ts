// Implements `Disk.guard` for the real and the in-memory disk: refuses writes to a directory that has been replaced.

import { DiskError, type Pin } from './disk.ts'
import { type DiskJob, io } from './disk-job.ts'
import { directoryOf } from './file-names.ts'

/** The code of a `DiskError` that a guard has caused. */
export const FOREIGN_DIRECTORY_ERROR_CODE = 'FOREIGN_DIRECTORY'

export class DirectoryGuards {
  private readonly guards = new Map<string, { mayChange(): boolean; pinOf(): Pin | undefined }>()

  add(directory: string, mayChange: () => boolean, pinOf: () => Pin | undefined = () => undefined): () => void {
    this.guards.set(directory, { mayChange, pinOf })
    return () => {
      if (this.guards.get(directory)?.mayChange === mayChange) this.guards.delete(directory)
    }
  }

  /** Like `check`, but as a disk job, which uses blocking I/O only if a directory has been replaced. */
  *checking(...paths: readonly string[]): DiskJob {
    for (const directory of new Set(paths.map(directoryOf))) {
      const pin = this.guards.get(directory)?.pinOf()
      if (pin === undefined || (yield* io(pin, 'isReplaced')))
        this.check(...paths.filter((path) => directoryOf(path) === directory))
    }
  }

  /** Throws if one of the files must not be changed. */
  check(...paths: readonly string[]): void {
    for (const path of paths) {
      if (this.guards.get(directoryOf(path))?.mayChange() !== false) continue
      const cause = new Error("another directory with data has taken the place of the server's own")
      throw new DiskError('change', path, Object.assign(cause, { code: FOREIGN_DIRECTORY_ERROR_CODE }))
    }
  }
}
