// A fake standalone server that answers `srvr`, `admn` and the admin command `diagnosis`, to show commands what no healthy server does.

import { once } from 'node:events'
import { createServer as createHttpServer, type ServerResponse } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { exampleDiagnosis } from '../../packages/cli/test/doctor/example-info.ts'

export interface StandIn extends AsyncDisposable {
  readonly clientPort: number
  readonly adminPort: number
  /** The method, URL and login of each HTTP request. */
  readonly requests: readonly string[]
}

const SRVR = 'Zookeeper version: 3.9.5-tskeeper.9.0.0, built on\nZxid: 0x0\nMode: '

/** `diagnosis` overrides fields. `answer` handles all other admin commands. */
export async function standIn(
  diagnosis: (clientPort: number) => object,
  answer: (response: ServerResponse) => void = (response) => void response.end(),
  { instance = 'own', mode = 'standalone' }: { readonly instance?: string; readonly mode?: string } = {},
): Promise<StandIn> {
  const requests: string[] = []
  const admin = createHttpServer(({ method, url, headers }, response) => {
    requests.push(`${method} ${url} ${headers.authorization}`)
    if (url !== '/commands/diagnosis') return answer(response)
    const alone = { server_state: 'standalone', server_id: null, leader_id: null, phase: null, membership: null }
    response.end(
      JSON.stringify({ ...exampleDiagnosis(1), ...alone, instance, client_port: clientPort, ...diagnosis(clientPort) }),
    )
  }).listen(0, '127.0.0.1')
  const client = createServer((socket) => {
    const announcement = { instance, admin: { port: adminPort, schemes: ['http'], path: '/commands' } }
    socket.on('error', () => socket.destroy())
    socket.once('data', (word) => socket.end(String(word) === 'admn' ? JSON.stringify(announcement) : `${SRVR}${mode}\n`))
  }).listen(0, '127.0.0.1')
  await Promise.all([once(admin, 'listening'), once(client, 'listening')])
  const [clientPort = 0, adminPort = 0] = [client, admin].map((server) => (server.address() as AddressInfo).port)
  const close = async (): Promise<void> => {
    admin.close().closeAllConnections()
    client.close()
  }
  return { clientPort, adminPort, requests, [Symbol.asyncDispose]: close }
}
