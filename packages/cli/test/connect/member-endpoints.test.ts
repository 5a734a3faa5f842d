import { parseMembershipText } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import {
  type Endpoint,
  type EndpointWithKnownPorts,
  guessEndpoints,
  guessMemberEndpoint,
  isOnLoopback,
  membersWithoutEndpoint,
} from '../../src/connect/member-endpoints.ts'

function shown({ client, admin }: Endpoint): string {
  return `${client === null ? 'unknown' : `${client.host}:${client.port}`} ${admin?.host ?? 'unknown'}`
}

test('the admin port is the default on separate hosts, and at the default offset on a shared host', () => {
  const endpoints = (...addresses: string[]) =>
    guessEndpoints(addresses.map((text) => ({ host: text.split(':')[0] ?? '', port: Number(text.split(':')[1]) }))).map(shown)
  expect(endpoints('zk1:2181', 'zk2:2181')).toEqual(['zk1:2181 zk1:8080', 'zk2:2181 zk2:8080'])
  expect(endpoints('zk1:12181')).toEqual(['zk1:12181 zk1:8080'])
  expect(endpoints('zk1:2181', 'zk1:2182')).toEqual(['zk1:2181 zk1:8080', 'zk1:2182 zk1:8081'])
  expect(endpoints('127.0.0.1:2183')).toEqual(['127.0.0.1:2183 127.0.0.1:8082'])
})

test('the ports of unnamed members are derived from those of known members', () => {
  const { members } = parseMembershipText(
    'server.1=zk1:1:2;2181\nserver.2=zk1:3:4;2281\nserver.3=zk3:1:2\nserver.4=zk1:5:6',
    true,
  )
  const known: EndpointWithKnownPorts[] = [{ id: 1, host: 'zk1', clientPort: 2181, adminPort: 9000 }]
  const endpoint = (id: number, areAdminsNamed = false) => {
    const member = members.get(id)
    if (member === undefined) throw new Error(`no member ${id}`)
    return shown(guessMemberEndpoint(member, known, areAdminsNamed))
  }
  expect(endpoint(2)).toBe('zk1:2281 zk1:9100')
  expect(endpoint(3)).toBe('zk3:2181 zk3:9000')
  // A member on the same host cannot have the same client port, so its port is unknown.
  expect(endpoint(4)).toBe('unknown unknown')
  expect(endpoint(2, true)).toBe('zk1:2281 unknown')
})

test("a remote member's loopback client port is not queried, but its admin port is", () => {
  const { members } = parseMembershipText('server.2=zk2:1:2;127.0.0.1:2181\nserver.3=zk3:1:2;;2281', true)
  const endpoints = [...members.values()].map((member) => shown(guessMemberEndpoint(member, [], false)))
  expect(endpoints).toEqual(['unknown zk2:8080', 'unknown zk3:8080'])
})

test('a queried server is matched to a member by its id, or by its address if the id is unknown', () => {
  const membership = parseMembershipText('server.1=zk1:1:2;2181\nserver.2=zk2:1:2;2181\nserver.3=zk3:1:2;0.0.0.0:2181', true)
  const asked = [
    { id: 1, client: { host: 'localhost', port: 2181 } },
    { id: null, client: { host: 'zk3', port: 2181 } },
  ]
  expect(membersWithoutEndpoint(membership, asked).map(({ id }) => id)).toEqual([2])
})

test('only an address that cannot leave the machine counts as loopback', async () => {
  const hosts = ['localhost', '127.0.0.2', '::1', '192.0.2.1', '2001:db8::1']
  expect(await Promise.all(hosts.map(isOnLoopback))).toEqual([true, true, true, false, false])
})
