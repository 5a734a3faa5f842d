// A server that answers reads immediately but holds writes until the test commits them, like a leader that waits for its
// followers. It has a single directory.

import { Op } from '@tskeeper/protocol'
import {
  type FakeConnection,
  type FakeServer,
  nodeBody,
  type ReceivedRequest,
  type StatFields,
  writeStatOf,
} from './fake-server.ts'

const NO_NODE = -101

export class ManualCommitServer {
  readonly names: string[] = []
  readonly #server: FakeServer
  readonly #directory: string
  readonly #taken = new Set<ReceivedRequest>()
  #writes: (() => void)[] = []
  #zxid = 100n

  constructor(server: FakeServer, directory: string) {
    this.#server = server
    this.#directory = directory
  }

  /** Processes the new requests of all connections. */
  serve(): void {
    for (const connection of this.#server.attempts) {
      for (const request of [...connection.received]) this.#take(connection, request)
    }
  }

  /** Applies the held writes in order. */
  commit(): void {
    for (const write of this.#writes.splice(0)) write()
  }

  #take(connection: FakeConnection, request: ReceivedRequest): void {
    if (this.#taken.has(request)) return
    this.#taken.add(request)
    const { op, body } = request
    if (op === Op.create2) {
      const prefix = body.readString() ?? ''
      this.#writes.push(() => this.#create(connection, request, prefix))
    } else if (op === Op.multi) this.#writes.push(() => this.#finishEmpty(connection, request))
    else if (op === Op.getChildren) this.#list(connection, request)
    else if (op === Op.getData || op === Op.exists) this.#read(connection, request)
    else connection.reply(request, this.#zxid, (out) => out.writeString(this.#directory))
  }

  #create(connection: FakeConnection, request: ReceivedRequest, prefix: string): void {
    const path = `${prefix}${String(this.names.length).padStart(10, '0')}`
    this.names.push(path.slice(this.#directory.length + 1))
    this.#zxid += 1n
    connection.reply(request, this.#zxid, (out) => {
      out.writeString(path)
      writeStatOf(out, this.#statOf(path))
    })
  }

  /** Answers an empty transaction. */
  #finishEmpty(connection: FakeConnection, request: ReceivedRequest): void {
    this.#zxid += 1n
    connection.reply(request, this.#zxid, (out) => {
      out.writeInt(-1)
      out.writeBoolean(true)
      out.writeInt(-1)
    })
  }

  #list(connection: FakeConnection, request: ReceivedRequest): void {
    connection.reply(request, this.#zxid, (out) => {
      out.writeInt(this.names.length)
      for (const name of this.names) out.writeString(name)
    })
  }

  #read(connection: FakeConnection, request: ReceivedRequest): void {
    const path = request.body.readString() ?? ''
    const isThere = path === this.#directory || this.names.includes(path.slice(this.#directory.length + 1))
    if (!isThere) return connection.refuse(request, NO_NODE, this.#zxid)
    const stat = this.#statOf(path)
    connection.reply(request, this.#zxid, request.op === Op.exists ? (out) => writeStatOf(out, stat) : nodeBody('', stat))
  }

  #statOf(path: string): StatFields {
    if (path !== this.#directory) return { ephemeralOwner: this.#server.grant.sessionId }
    return { pzxid: this.#zxid, cversion: this.names.length, numChildren: this.names.length }
  }
}
