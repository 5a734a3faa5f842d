// A watcher that records its events.

import assert from 'node:assert/strict'
import { ByteReader, EventType, readReplyHeader, readWatcherEvent } from '@tskeeper/protocol/server'
import type { WatchTable } from '../../src/watch/watch-table.ts'
import type { Watcher } from '../../src/watch/watcher.ts'
import { areaOf } from '../txn/preparer-fixture.ts'

export interface RecordedWatchEvent {
  readonly type: number
  readonly path: string
  readonly zxid: number
}

export class RecordingWatcher implements Watcher {
  lastEventSerial = 0
  readonly name: string
  readonly notifications: RecordedWatchEvent[] = []
  /** ACL ids that this client may not read. */
  readonly forbidden: Set<number> = new Set()
  /** A log that several watchers share, to show the order of notifications across them. */
  readonly journal: [name: string, event: string][]

  constructor(name = 'client', journal: [name: string, event: string][] = []) {
    this.name = name
    this.journal = journal
  }

  notify(frame: Uint8Array, length: number): void {
    // The bytes are only valid during the call.
    const input = new ByteReader(frame.slice(0, length))
    assert.equal(input.readInt(), length - 4)
    const { xid, zxid, err } = readReplyHeader(input)
    const { type, state, path } = readWatcherEvent(input)
    // Not `expect`, which is slow for the many events of the randomized tests.
    assert.deepEqual([xid, err, state, input.remaining()], [-1, 0, 3, 0])
    this.notifications.push({ type, path: path ?? '', zxid })
    this.journal.push([this.name, nameOf(type, path ?? '')])
  }

  mayRead(aclId: number): boolean {
    return !this.forbidden.has(aclId)
  }

  /** The events since the last call, such as `created /a`. */
  take(): string[] {
    return this.notifications.splice(0).map(({ type, path }) => nameOf(type, path))
  }
}

const NAMES: Readonly<Record<number, string>> = {
  [EventType.nodeCreated]: 'created',
  [EventType.nodeDeleted]: 'deleted',
  [EventType.nodeDataChanged]: 'data',
  [EventType.nodeChildrenChanged]: 'children',
}

export function nameOf(type: number, path: string): string {
  return `${NAMES[type] ?? `type ${type}`} ${path}`
}

/** The table's methods with paths as text. */
export class TextWatches {
  readonly table: WatchTable

  constructor(table: WatchTable) {
    this.table = table
  }

  addData(watcher: Watcher, path: string, mode: number): void {
    const area = areaOf(path)
    this.table.addData(watcher, area, 0, area.bytes.length, mode)
  }

  addChild(watcher: Watcher, path: string, mode: number): void {
    const area = areaOf(path)
    this.table.addChild(watcher, area, 0, area.bytes.length, mode)
  }

  addPersistent(watcher: Watcher, path: string, isRecursive: boolean): void {
    const area = areaOf(path)
    this.table.addPersistent(watcher, area, 0, area.bytes.length, isRecursive)
  }

  modes(watcher: Watcher, path: string): [data: number, child: number] {
    const area = areaOf(path)
    return [this.table.dataModes(watcher, area, 0, area.bytes.length), this.table.childModes(watcher, area, 0, area.bytes.length)]
  }

  remove(watcher: Watcher, path: string, dataModes: number, childModes: number): boolean {
    const area = areaOf(path)
    return this.table.remove(watcher, area, 0, area.bytes.length, dataModes, childModes)
  }

  created(path: string, zxid = 1, aclId = -1, parentAclId = -1): void {
    const area = areaOf(path)
    this.table.nodeCreated(area, 0, area.bytes.length, path.lastIndexOf('/'), zxid, aclId, parentAclId)
  }

  deleted(path: string, zxid = 1, aclId = -1, parentAclId = -1): void {
    const area = areaOf(path)
    this.table.nodeDeleted(area, 0, area.bytes.length, path.lastIndexOf('/'), zxid, aclId, parentAclId)
  }

  dataChanged(path: string, zxid = 1, aclId = -1): void {
    const area = areaOf(path)
    this.table.nodeDataChanged(area, 0, area.bytes.length, zxid, aclId)
  }
}
