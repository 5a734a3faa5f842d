// Bugs that leave traces of writes that were never committed.

import type { Runtime } from '@tskeeper/server'
import { ClientFrontend, Replica } from '@tskeeper/server/internals'
import { type Mutant, methodMutant } from './mutant.ts'

export const UNCOMMITTED_WRITE_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'truncates-by-name',
    'a truncation keeps a snapshot that began before its zxid, although the snapshot holds later writes',
    ['trees equal the model', 'equal digests'],
    Replica,
    'truncate',
    (original) =>
      function (this: Replica, zxid: number): unknown {
        const { disk } = (this as unknown as { deps: { runtime: Runtime } }).deps.runtime
        const directory = this.directories.snapshotDirectory
        const kept = disk
          .list(directory)
          .filter((name) => Number.parseInt(/^snapshot\.(\w+)$/.exec(name)?.[1] ?? '', 16) <= zxid)
          .map((name) => ({ path: `${directory}/${name}`, bytes: disk.readFile(`${directory}/${name}`) }))
        this.reload = () => {
          for (const { path, bytes } of kept.splice(0)) if (!disk.exists(path)) disk.writeFile(path, bytes)
          return Replica.prototype.reload.call(this)
        }
        return original.call(this, zxid)
      },
  ),
  methodMutant(
    'audits-uncommitted',
    'a member that enters read-only mode audits the end of its log as if it were committed',
    [/^the audit log is true: .* without a committed transaction/],
    ClientFrontend,
    'closeAll',
    (original) =>
      function (this: ClientFrontend, reason: string): void {
        original.call(this, reason)
        if (reason === 'readOnly') this.applyUnapplied()
      },
  ),
]
