import * as queues from '@tskeeper/protocol/queues'
import { ChildrenSnapshot } from '../cache/children-mirror.ts'
import { decodeInstance, type ServiceInstance } from './service-instance.ts'

/** Each single insertion moves the rest of the list, so more changes than this are sorted in together. */
const SINGLE_CHANGES_MAX = 64

/** The enabled instances of a service, sorted by id. It decodes only the nodes that have changed since it was last read. */
export class InstanceList<P> {
  readonly #payloadOf: (payload: unknown) => P
  readonly #byNodeName = new Map<string, ServiceInstance<P>>()
  #sorted: ServiceInstance<P>[] = []
  #snapshot = ChildrenSnapshot.EMPTY
  /** A copy of `#sorted`, which callers may keep. */
  #instances: readonly ServiceInstance<P>[] = []

  constructor(payloadOf: (payload: unknown) => P) {
    this.#payloadOf = payloadOf
  }

  /** The instances of a snapshot, which must not be older than that of the previous call. */
  at(snapshot: ChildrenSnapshot): readonly ServiceInstance<P>[] {
    if (snapshot === this.#snapshot) return this.#instances
    const changes = snapshot.changesSince(this.#snapshot)
    this.#snapshot = snapshot
    const isSingly = changes.length <= SINGLE_CHANGES_MAX
    for (const { name, after } of changes) {
      const old = this.#byNodeName.get(name)
      this.#byNodeName.delete(name)
      // Nodes of other programs can share an id, so search on from the first instance that has it.
      if (isSingly && old !== undefined) this.#sorted.splice(this.#sorted.indexOf(old, this.#indexOf(old.id)), 1)
      const instance = after === undefined ? null : decodeInstance(after.data, this.#payloadOf)
      if (instance === null || !instance.isEnabled) continue
      this.#byNodeName.set(name, instance)
      if (isSingly) this.#sorted.splice(this.#indexOf(instance.id), 0, instance)
    }
    if (!isSingly) this.#sorted = [...this.#byNodeName.values()].sort((left, right) => (left.id < right.id ? -1 : 1))
    return (this.#instances = this.#sorted.slice())
  }

  /** The index of the first instance whose id is not less than `id`. */
  #indexOf(id: string): number {
    return queues.firstIndex(this.#sorted.length, (index) => (this.#sorted[index]?.id ?? id) >= id)
  }
}
