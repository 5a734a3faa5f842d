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
