import { checkMethods } from './argument-checks.ts'
import { transactionBuilderRules } from './argument-rules.ts'
import type { DataInput } from './data-encoding.ts'
import type { OperationOptions, TransactionCreateOptions, TransactionOperation } from './options.ts'
import type { TransactionResult } from './results.ts'
import type { WarningTarget } from './warning-logger.ts'

/** Applies a list of operations as one transaction. */
export type CommitFn = (
  operations: readonly TransactionOperation[],
  options: OperationOptions | undefined,
) => Promise<TransactionResult[]>

/**
 * Collects operations that the server carries out all together or not at all.
 *
 * ```ts
 * await zk.transaction().check('/config', 7).set('/config', 'new').create('/history/8', 'new').commit()
 * ```
 */
export class TransactionBuilder {
  readonly #commit: CommitFn
  readonly #operations: TransactionOperation[] = []
  readonly #client: WarningTarget | null
  /**
   * The error of the first step with invalid arguments. It is reported by `commit`, so that a chain of steps fails in one place.
   */
  #mistake: unknown = null

  static {
    const keep = (builder: TransactionBuilder, error: unknown): TransactionBuilder => {
      builder.#mistake ??= error
      return builder
    }
    checkMethods(TransactionBuilder.prototype, 'transaction().', transactionBuilderRules(keep), (builder) => builder.#client)
  }

  constructor(commit: CommitFn)
  /** @internal */
  constructor(commit: CommitFn, client: WarningTarget)
  constructor(commit: CommitFn, client: WarningTarget | null = null) {
    this.#commit = commit
    this.#client = client
  }

  /** The collected operations. Throws `BAD_ARGUMENTS` if a step had invalid arguments. */
  get operations(): readonly TransactionOperation[] {
    if (this.#mistake !== null) throw this.#mistake
    return this.#operations
  }

  /** Adds the creation of a node. */
  create(path: string, data: DataInput = '', options: TransactionCreateOptions = {}): this {
    this.#operations.push({ type: 'create', path, data, ...options })
    return this
  }

  /** Adds a change of a node's data. */
  set(path: string, data: DataInput, options: { readonly version?: number } = {}): this {
    this.#operations.push({ type: 'set', path, data, ...options })
    return this
  }

  /** Adds the deletion of a node. */
  delete(path: string, options: { readonly version?: number } = {}): this {
    this.#operations.push({ type: 'delete', path, ...options })
    return this
  }

  /** Makes the transaction fail unless the node exists and has this version (-1 is any). */
  check(path: string, version: number): this {
    this.#operations.push({ type: 'check', path, version })
    return this
  }

  /** Commits the transaction. Rejects with a `TransactionError` if an operation fails, in which case none has taken effect. */
  commit(options?: OperationOptions): Promise<TransactionResult[]> {
    return this.#mistake !== null ? Promise.reject(this.#mistake) : this.#commit(this.#operations, options)
  }
}
