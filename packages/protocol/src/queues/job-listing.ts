// An index together with its jobs' names, for owners that have no tree to read them from: a client that lists a queue, and the leader for
// the changes that it has prepared.

import { JobIndex, type JobNode } from './job-index.ts'

export class JobListing {
  readonly index: JobIndex
  /** The total length of all names. */
  nameLength = 0
  /** By the numbers that stand for their nodes. No node has the number 0. */
  private readonly names: string[] = ['']
  private readonly unusedNodes: number[] = []
  private readonly nodes = new Map<string, number>()
  /** A claim's job need not exist. */
  private readonly claims = new Set<string>()

  constructor(hashSeed = 0, nowMs?: () => number) {
    this.index = new JobIndex((node) => this.names[node] as string, hashSeed, nowMs)
  }

  /** The number of jobs. */
  get size(): number {
    return this.index.size
  }

  has(name: string): boolean {
    return this.nodes.has(name)
  }

  isClaimed(name: string): boolean {
    return this.claims.has(name)
  }

  /** `ctimeMs` is when the node was created, or else when the caller first saw it. */
  add(name: string, ctimeMs: number): void {
    if (!this.has(name)) this.index.add(this.number(name, ctimeMs), this.isClaimed(name))
  }

  delete(name: string): void {
    const node = this.nodes.get(name)
    if (node === undefined) return
    this.index.delete(node)
    this.nodes.delete(name)
    this.names[node] = ''
    this.unusedNodes.push(node)
    this.nameLength -= name.length
  }

  setClaim(name: string, isClaimed: boolean): void {
    if (isClaimed === this.isClaimed(name)) return
    if (isClaimed) this.claims.add(name)
    else this.claims.delete(name)
    const node = this.nodes.get(name)
    if (node !== undefined) this.index.setClaim(node, isClaimed)
  }

  /** Replaces the jobs with those in a listing of their directory. `ctimeMsOf` is asked only for new names. */
  setEntries(names: readonly string[], ctimeMsOf: (name: string) => number): void {
    const listed = new Set(names)
    for (const name of this.nodes.keys()) if (!listed.has(name)) this.delete(name)
    if (this.nodes.size === 0 && this.claims.size === 0) {
      const nodes = listed.values().map((name) => this.number(name, ctimeMsOf(name)))
      this.index.load(nodes, Number.POSITIVE_INFINITY).next()
    } else for (const name of listed) if (!this.has(name)) this.add(name, ctimeMsOf(name))
  }

  /** Replaces the claims with those in a listing of their directory. */
  setClaims(names: readonly string[]): void {
    const listed = new Set(names)
    for (const name of this.claims) if (!listed.has(name)) this.setClaim(name, false)
    for (const name of names) this.setClaim(name, true)
  }

  private number(name: string, ctimeMs: number): JobNode {
    const node = this.unusedNodes.pop() ?? this.names.length
    this.names[node] = name
    this.nodes.set(name, node)
    this.nameLength += name.length
    return { node, name, ctimeMs }
  }
}
