import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { type RestoreStatus, withoutStrangers } from '../../src/backup/restore-status.ts'
import { Connector } from '../../src/connect/connector.ts'
import { softwareVersionOf } from '../../src/survey/ensemble-info.ts'
import { queryEnsemble } from '../../src/survey/query-ensemble.ts'
import { exampleDiagnosis } from '../doctor/example-info.ts'

test('a member named by its TLS port is queried only on its admin port', async () => {
  const diagnosis = { error: null, ...exampleDiagnosis(1, { membership: null, client_port: -1, secure_client_port: 2281 }) }
  const admin = createServer((_request, response) => response.end(JSON.stringify(diagnosis))).listen(0, '127.0.0.1')
  onTestFinished(() => admin.close().closeAllConnections())
  await once(admin, 'listening')
  const url = new URL(`http://127.0.0.1:${(admin.address() as AddressInfo).port}/commands`)
  const endpoints = [{ id: null, client: { host: '127.0.0.1', port: 2281 }, admin: url }]
  const { members } = await queryEnsemble(
    { endpoints, membership: null, known: [], areAdminsNamed: false },
    await Connector.open({}, new FakeEnvironment()),
  )
  expect(members).toMatchObject([{ id: 1, adminProblem: null, client: { kind: 'unasked' } }])
})

/** Surveys named servers that give these diagnoses. Their ids count from 1, and `ports` are the quorum ports in their lists. */
async function survey(
  ...servers: { ports: number[]; cluster_id: number; version?: string; epoch?: number; foreign_servers?: object[] }[]
) {
  const endpoints = await Promise.all(
    servers.map(async ({ ports, ...fields }, index) => {
      const membership = ports.map((port, at) => `server.${at + 1}=127.0.0.1:${port}:${port + 10}`).join('\n')
      // These servers have no client port to compare.
      const common = { error: null, ...exampleDiagnosis(1), client_port: undefined }
      const diagnosis = { ...common, server_id: index + 1, instance: `instance ${index + 1}`, membership, ...fields }
      const admin = createServer((_request, response) => response.end(JSON.stringify(diagnosis))).listen(0, '127.0.0.1')
      onTestFinished(() => admin.close().closeAllConnections())
      await once(admin, 'listening')
      return { id: index + 1, client: null, admin: new URL(`http://127.0.0.1:${(admin.address() as AddressInfo).port}/commands`) }
    }),
  )
  const connector = await Connector.open({}, new FakeEnvironment())
  const found = await queryEnsemble({ endpoints, membership: null, known: [], areAdminsNamed: true }, connector)
  return { ...found, areForeign: found.members.map(({ isForeign }) => isForeign === true) }
}

test.each([8, 0])(
  'a neighbour (ID %s) at the first named address does not replace the ensemble, although their lists overlap',
  async (otherId) => {
    const member = { ports: [1, 2, 3], cluster_id: 7 }
    const { members, membership } = await survey({ ports: [1, 5, 6], cluster_id: otherId }, member, member)
    expect(membership?.members.get(2)?.addresses[0]?.quorumPort).toBe(2)
    expect(members.map(({ adminProblem }) => adminProblem)).toEqual([expect.stringContaining('another ensemble'), null, null])
  },
)

test.each([[[1, 2]], [[5, 6]]])('a member without a quorum outweighs the stranger that it has met (ports %j)', async (ports) => {
  const seen = [{ address: '127.0.0.1', cluster_id: 8, server_id: 1, is_dialled: true }]
  const member = { ports: [1, 2], cluster_id: 7, foreign_servers: seen }
  expect((await survey({ ports, cluster_id: 8, epoch: 1 }, member)).areForeign).toEqual([true, false])
})

test.each([
  ['0.1.0', false],
  ['0.9.0', false],
  ['0.10.0', false],
  ['0.11.0', true],
  ['0.100.0', true],
  ['1.0.0', true],
])('the diagnosis of release %s is used: %s', async (release, isUsed) => {
  const version = `3.9.5-tskeeper.${release}, built on 2027-01-01 00:00 UTC`
  const { members } = await survey({ ports: [1], cluster_id: 7, version })
  expect(members.map(softwareVersionOf)).toEqual([`tskeeper ${release}`])
  expect(members).toMatchObject([
    isUsed
      ? { diagnosis: { version }, adminProblem: null }
      : { diagnosis: null, adminProblem: expect.stringContaining(`runs tskeeper ${release}, which is too old`) },
  ])
})

test('a server with the same cluster ID is no stranger, however its list is spelled', async () => {
  expect((await survey({ ports: [1, 2], cluster_id: 7 }, { ports: [5, 6], cluster_id: 7 })).areForeign).toEqual([false, false])
})

test.each([false, true])(
  "another server at a member's address is no stranger if a tunnel leads to the ensemble: %s",
  async (isTunnel) => {
    const portOf = async (server: Server): Promise<number> => {
      onTestFinished(() => void server.close())
      await once(server.listen(0, '127.0.0.1'), 'listening')
      return (server.address() as AddressInfo).port
    }
    const clientPort = (instance: string, mode: string): Promise<number> => {
      const srvr = `Zookeeper version: 3.9.5\nZxid: 0x1\nMode: ${mode}\nNode count: 5\n`
      const answerTo = (word: string): string => (word.startsWith('admn') ? JSON.stringify({ instance, admin: null }) : srvr)
      return portOf(
        createTcpServer((socket) => socket.on('error', () => {}).once('data', (word) => socket.end(answerTo(String(word))))),
      )
    }
    const ports = [await clientPort(isTunnel ? 'local' : 'named', 'leader'), await clientPort('other', 'standalone')]
    const membership = ports.map((port, at) => `server.${at + 1}=127.0.0.1:${at + 1}:${at + 11};127.0.0.1:${port}`).join('\n')
    const common = { error: null, ...exampleDiagnosis(1, { client_port: -1 }) }
    const diagnosis = { ...common, server_id: 1, instance: 'named', client_port: ports[0], membership }
    const adminPort = await portOf(createServer((_request, response) => response.end(JSON.stringify(diagnosis))))
    const endpoints = [{ id: null, client: null, admin: new URL(`http://127.0.0.1:${adminPort}/commands`) }]
    const connector = await Connector.open({}, new FakeEnvironment())
    const { members } = await queryEnsemble({ endpoints, membership: null, known: [], areAdminsNamed: true }, connector)
    const reported = { server_id: 1, members: [1, 2].map((id) => ({ id, state: 'up' })) } as unknown as RestoreStatus
    expect(withoutStrangers(reported, members).members.map(({ state }) => state)).toEqual(['up', isTunnel ? 'up' : 'silent'])
  },
)
