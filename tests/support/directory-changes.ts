// What an operator does to the directory of a running server.

import type { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'

/** The files of a directory, by name. */
export type FilesByName = ReadonlyMap<string, Uint8Array>
export type DirectoryChange = (disk: MemoryDisk, directory: string, files: FilesByName) => void

export function filesOf(disk: MemoryDisk, directory: string): FilesByName {
  return new Map(disk.list(directory).map((name) => [name, disk.readFile(`${directory}/${name}`)]))
}

/** The paths of all files below a directory, by their contents. */
export function allContents(disk: MemoryDisk, directory: string, found = new Map<string, string>()): Map<string, string> {
  for (const name of disk.exists(directory) ? disk.list(directory) : []) {
    const path = `${directory}/${name}`
    if (/^(set-aside|version-2|\d{8}-)/.test(name)) allContents(disk, path, found)
    else found.set(disk.readFile(path).join(), path)
  }
  return found
}

export function emptyDirectory(disk: MemoryDisk, directory: string): void {
  for (const name of disk.list(directory)) disk.damage(`${directory}/${name}`, null)
}

/** Each file is a new one, as with `rsync` or `mv`. */
export const copyFiles: DirectoryChange = (disk, directory, files) => {
  disk.asOtherProcess(() => {
    for (const [name, bytes] of files) {
      const path = `${directory}/${name}`
      if (disk.exists(path)) disk.damage(path, null)
      disk.writeFile(path, new Uint8Array(0))
      disk.damage(path, bytes)
    }
    disk.syncDirectory(directory)
  })
}

/** A mount or a rename. The server's open files stay usable. */
export const swapDirectory: DirectoryChange = (disk, directory, files) => {
  emptyDirectory(disk, directory)
  disk.asOtherProcess(() => {
    disk.remove(directory)
    disk.makeDirectory(directory)
    disk.syncDirectory(directory.replace(/\/[^/]+$/, ''))
  })
  copyFiles(disk, directory, files)
}

/** Changes within the server's own directory. None may stop it. */
export const FILE_CHANGES: Readonly<Record<string, DirectoryChange>> = {
  'the files are copied over its own': copyFiles,
  'it is emptied, and the files are copied in'(disk, directory, files) {
    emptyDirectory(disk, directory)
    copyFiles(disk, directory, files)
  },
  'the files are copied into its own, as by cp'(disk, directory, files) {
    copyFiles(disk, directory, new Map([...files].filter(([name]) => !disk.exists(`${directory}/${name}`))))
    for (const [name, bytes] of files) disk.damage(`${directory}/${name}`, bytes)
  },
  'missing snapshots and logs are copied in'(disk, directory, files) {
    const isMissing = (name: string): boolean => /^(log|snapshot)\./.test(name) && !disk.exists(`${directory}/${name}`)
    copyFiles(disk, directory, new Map([...files].filter(([name]) => isMissing(name))))
  },
  'its own files are moved away and copied back': (disk, directory) => copyFiles(disk, directory, filesOf(disk, directory)),
}
