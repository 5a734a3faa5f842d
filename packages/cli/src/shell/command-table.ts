import type { ShellCommand } from './command.ts'
import { addAuthCommand, getAclCommand, setAclCommand, whoAmICommand } from './commands/acl-and-auth.ts'
import { copyCommand } from './commands/copy.ts'
import { createCommand } from './commands/create.ts'
import { deleteAllCommand } from './commands/delete-all.ts'
import { diffCommand } from './commands/diff.ts'
import { exportCommand, importCommand } from './commands/export-import.ts'
import { configCommand, reconfigCommand } from './commands/membership.ts'
import { moveCommand } from './commands/move.ts'
import { deleteQuotaCommand, listQuotaCommand, setQuotaCommand } from './commands/quota.ts'
import { getCommand, lsCommand, statCommand } from './commands/read.ts'
import { getAllChildrenNumberCommand, getEphemeralsCommand, syncCommand } from './commands/sync-and-node-queries.ts'
import { duCommand, findCommand, treeCommand } from './commands/tree.ts'
import { watchCommand } from './commands/watch-view.ts'
import { addWatchCommand, removeWatchesCommand } from './commands/watches.ts'
import { deleteCommand, setCommand } from './commands/write.ts'

/** The commands that send requests to a server, in alphabetical order. */
export const serverCommands: readonly ShellCommand[] = [
  addAuthCommand,
  addWatchCommand,
  configCommand,
  copyCommand,
  createCommand,
  deleteAllCommand,
  deleteCommand,
  deleteQuotaCommand,
  diffCommand,
  duCommand,
  exportCommand,
  findCommand,
  getAclCommand,
  getAllChildrenNumberCommand,
  getCommand,
  getEphemeralsCommand,
  importCommand,
  listQuotaCommand,
  lsCommand,
  moveCommand,
  reconfigCommand,
  removeWatchesCommand,
  setAclCommand,
  setCommand,
  setQuotaCommand,
  statCommand,
  syncCommand,
  treeCommand,
  watchCommand,
  whoAmICommand,
]

/** A command name of Apache's shell before 3.6, which guides still use. */
export interface DeprecatedAlias {
  readonly name: string
  /** The equivalent command and options in the current shell. */
  readonly today: readonly string[]
  /** The deprecation warning, or null if there is none. */
  readonly advice: string | null
}

/** Old command names that still appear in scripts and books. */
export const olderSpellings: readonly DeprecatedAlias[] = [
  { name: 'ls2', today: ['ls', '-s'], advice: "'ls2' has been deprecated. Please use 'ls [-s] path' instead." },
  {
    name: 'rmr',
    today: ['deleteall'],
    advice: "The command 'rmr' has been deprecated. Please use 'deleteall' instead.",
  },
  { name: 'setData', today: ['set'], advice: null },
  { name: 'getData', today: ['get'], advice: null },
  { name: 'exists', today: ['stat'], advice: null },
  { name: 'getChildren', today: ['ls'], advice: null },
]
