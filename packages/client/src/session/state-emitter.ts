import { type Logger } from '@tskeeper/protocol/basics'
import { callAndLogFailure } from '../callback-errors.ts'
import { notifyInOrder } from '../caller-stack.ts'
import { LinkedList } from '../linked-list.ts'
import type { StateChange } from '../state.ts'
import { withJson } from '../to-json.ts'

type Listener<T> = (value: T) => void

/**
 * Calls the `state` and `suspect` listeners. Each call runs in a microtask, so that it is ordered correctly relative to the
 * promises settled before and after the change.
 */
export class StateEmitter {
  readonly #logger: Logger
  readonly #stateListeners = new Set<Listener<StateChange>>()
  readonly #suspectListeners = new Set<Listener<boolean>>()
  readonly #changeListeners = new LinkedList<Listener<unknown>>()

  constructor(logger: Logger) {
    this.#logger = logger
  }

  onState(listener: Listener<StateChange>): () => void {
    this.#stateListeners.add(listener)
    return () => this.#stateListeners.delete(listener)
  }

  onSuspect(listener: Listener<boolean>): () => void {
    this.#suspectListeners.add(listener)
    return () => this.#suspectListeners.delete(listener)
  }

  /** Listens to both events, ahead of the program's listeners. */
  onChange(listener: () => void): () => void {
    return this.#changeListeners.add(listener)
  }

  emitState(change: StateChange): void {
    notifyInOrder(() => this.#call(this.#stateListeners, withJson(change)))
  }

  emitSuspect(isSuspect: boolean): void {
    notifyInOrder(() => this.#call(this.#suspectListeners, isSuspect))
  }

  #call<T>(listeners: ReadonlySet<Listener<T>>, value: T): void {
    for (const listener of [...this.#changeListeners.values(), ...listeners])
      callAndLogFailure(this.#logger, 'a listener of the client failed', () => listener(value))
  }
}
