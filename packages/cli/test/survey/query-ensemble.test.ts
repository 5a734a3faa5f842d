import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { Connector } from '../../src/connect/connector.ts'
import { queryEnsemble } from '../../src/survey/query-ensemble.ts'
import { FakeEnvironment } from '../fake-environment.ts'

test('a member named by its TLS port is queried only on its admin port', async () => {
  const diagnosis = { error: null, server_id: 1, limits: {}, time: 0, client_port: -1, secure_client_port: 2281 }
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

test.each([8, undefined])(
  'a neighbour (ID %s) at the first named address does not replace the ensemble, although their lists overlap',
  async (otherId) => {
    const listOf = (...ports: number[]) =>
      ports.map((port, index) => `server.${index + 1}=127.0.0.1:${port}:${port + 10}`).join('\n')
    const endpoints = await Promise.all(
      [otherId, 7, 7].map(async (clusterId, index) => {
        const membership = clusterId === 7 ? listOf(1, 2, 3) : listOf(1, 5, 6)
        const diagnosis = {
          error: null,
          server_id: index + 1,
          limits: {},
          time: 0,
          client_port: -1,
          serving_state: 'serving',
          cluster_id: clusterId,
          membership,
        }
        const admin = createServer((_request, response) => response.end(JSON.stringify(diagnosis))).listen(0, '127.0.0.1')
        onTestFinished(() => admin.close().closeAllConnections())
        await once(admin, 'listening')
        return {
          id: index + 1,
          client: null,
          admin: new URL(`http://127.0.0.1:${(admin.address() as AddressInfo).port}/commands`),
        }
      }),
    )
    const connector = await Connector.open({}, new FakeEnvironment())
    const { members, membership } = await queryEnsemble(
      { endpoints, membership: null, known: [], areAdminsNamed: true },
      connector,
    )
    expect(membership?.members.get(2)?.addresses[0]?.quorumPort).toBe(2)
    expect(members.map(({ adminProblem }) => adminProblem)).toEqual([expect.stringContaining('another ensemble'), null, null])
  },
)
