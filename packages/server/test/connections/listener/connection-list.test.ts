import { expect, test } from 'vitest'
import type { ClientConnection } from '../../../src/connections/listener/client-connection.ts'
import { ConnectionList } from '../../../src/connections/listener/connection-list.ts'

/** The fields of a connection that the list uses. */
interface Listed {
  list: ConnectionList<ClientConnection> | null
  previousInList: Listed | null
  nextInList: Listed | null
}

function makeConnections(count: number): ClientConnection[] {
  return Array.from({ length: count }, () => {
    const listed: Listed = { list: null, previousInList: null, nextInList: null }
    return listed as unknown as ClientConnection
  })
}

/** Compares by identity, because linked connections cannot be compared by value. */
function placesOf(members: Iterable<ClientConnection>, connections: readonly ClientConnection[]): number[] {
  return Array.from(members, (member) => connections.indexOf(member))
}

test('connections are listed in insertion order, whichever of them have been deleted', () => {
  for (const gone of [[0], [1], [2], [0, 2], [2, 1], [1, 0, 2]]) {
    const list = new ConnectionList<ClientConnection>()
    const connections = makeConnections(4)
    for (const connection of connections.slice(0, 3)) list.add(connection)
    for (const index of gone) expect(list.delete(connections.at(index) as ClientConnection)).toBe(true)
    const left = [0, 1, 2].filter((index) => !gone.includes(index))
    expect(placesOf(list, connections)).toEqual(left)
    expect(list.size).toBe(left.length)
    expect(list.oldest() === (connections[left[0] ?? -1] ?? null)).toBe(true)
    list.add(connections.at(3) as ClientConnection)
    expect(placesOf(list, connections)).toEqual([...left, 3])
  }
})

test('a deleted connection keeps no links to other connections', () => {
  const list = new ConnectionList<ClientConnection>()
  const [first, second, third] = makeConnections(3) as [ClientConnection, ClientConnection, ClientConnection]
  for (const connection of [first, second, third]) list.add(connection)
  list.delete(second)
  expect([second.list, second.previousInList, second.nextInList]).toEqual([null, null, null])
})

test('deleting a connection that is in another list, or in none, does nothing', () => {
  const list = new ConnectionList<ClientConnection>()
  const other = new ConnectionList<ClientConnection>()
  const [connection] = makeConnections(1) as [ClientConnection]
  other.add(connection)
  expect(list.delete(connection)).toBe(false)
  expect(other.delete(connection)).toBe(true)
  expect(other.delete(connection)).toBe(false)
  expect(list.size + other.size).toBe(0)
})

test('an iteration visits the connections that were present at its start, even if all are deleted meanwhile', () => {
  const list = new ConnectionList<ClientConnection>()
  const connections = makeConnections(3)
  for (const connection of connections) list.add(connection)
  const met: ClientConnection[] = []
  for (const connection of list) {
    met.push(connection)
    for (const other of connections) list.delete(other)
  }
  expect(placesOf(met, connections)).toEqual([0, 1, 2])
})
