// A backup or export that the user cannot read, usually because root ran the job once. It cannot be compared with its successor, so
// it is kept under another name.

import { closeSync, openSync, renameSync, statSync } from 'node:fs'

export function isUnreadable(file: string): boolean {
  try {
    closeSync(openSync(file, 'r'))
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES'
  }
}

/** Renames the file. If the directory forbids that, returns a message with the remedy instead of null. */
export function moveUnreadable(file: string, kept: string): string | null {
  try {
    renameSync(file, kept)
    return null
  } catch (error) {
    if (!/^(EACCES|EPERM|EROFS|EBUSY)$/.test((error as NodeJS.ErrnoException).code ?? '')) throw error
    return unreadableFileText(file)
  }
}

export function unreadableFileText(file: string): string {
  const { uid } = statSync(file)
  return (
    `${file} is not replaced, because you can neither read it nor keep it under another name. ` +
    `Its owner is ${uid === 0 ? 'root' : `user ${uid}`}. Have it moved away or given to you with chown, or name another file`
  )
}
