// Bugs in the files that hold the lists of members.

import type { Membership, QuorumVerifier } from '@tskeeper/core'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { DynamicConfigFiles, MembershipStore, TxnLog } from '@tskeeper/server/internals'
import { type Mutant, methodMutant } from './mutant.ts'

interface Store {
  next: Membership | null
  readonly files: DynamicConfigFiles
}

export const CONFIG_FILE_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'proposal-beside-old-main',
    'after a failed first rewrite of zoo.cfg, a proposed list goes to a file that a start ignores',
    ['member lists are durable'],
    MembershipStore,
    'writeProposed',
    () =>
      function (this: Store, config: QuorumVerifier): Generator {
        return this.files.proposed(config)
      },
  ),
  methodMutant(
    'failed-config-ends',
    'a member exits if it cannot write its configuration',
    [/^recovery: .* exited for a side job/],
    MembershipStore,
    'store',
    () =>
      function* (this: Store, change: object, write: Generator): Generator {
        Object.assign(this, change)
        yield* write
      },
  ),
  methodMutant(
    'log-overtakes-lists',
    'a member logs transactions while it still stores an earlier list',
    ['member lists are durable'],
    TxnLog,
    'hold',
    () => () => {},
  ),
  methodMutant(
    'config-never-retried',
    'a failed write of the configuration is not repeated',
    [/^recovery: .* has not written its configuration/],
    MembershipStore,
    'retry',
    () => () => {},
  ),
  methodMutant(
    'catch-up-drops-proposal',
    'the repeated write of the configuration leaves out the proposed list',
    ['member lists are durable'],
    MembershipStore,
    'catchUp',
    (original) =>
      function* (this: Store): Generator {
        const { next } = this
        this.next = null
        try {
          yield* original.call(this) as Generator
        } finally {
          this.next = next
        }
      },
  ),
  methodMutant(
    'config-written-in-place',
    'a configuration file is emptied before it is written',
    ['member lists are durable'],
    DynamicConfigFiles,
    'write',
    (original) =>
      function (this: { readonly options: { readonly disk: MemoryDisk } }, ...call: [path: string]): unknown {
        this.options.disk.writeFile(call[0], new Uint8Array(0))
        return original.apply(this, call)
      },
  ),
]
