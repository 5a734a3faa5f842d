// The messages of RFC 4752, with a fake library whose wrap tokens are the plain messages.

import { expect, test } from 'vitest'
import { GssapiClient, GssapiServer } from '../src/sasl-exchanges.ts'

const TICKET = Uint8Array.of(0x60)
const EMPTY = new Uint8Array(0)
const OFFER = Uint8Array.of(1, 0, 0, 0)
const KEY = { principal: 'zk/host' }

function helperWith(proof: Uint8Array = EMPTY): ConstructorParameters<typeof GssapiServer>[0] {
  const call = async (name: string, ...parameters: unknown[]): Promise<unknown> => {
    if (name === 'accept') return { principal: 'bob@HOME', token: proof, context: EMPTY, offer: parameters[2] }
    return name === 'initiate' ? { principal: 'bob@HOME', token: TICKET, context: EMPTY } : parameters[1]
  }
  return { call } as ReturnType<typeof helperWith>
}

function choiceOf(layer: number, id: string): Uint8Array {
  return Uint8Array.of(layer, 0, 0, 0, ...Buffer.from(id))
}

test('the client names its principal, and the server ends with a null token', async () => {
  const client = new GssapiClient(helperWith(), {}, 'zk/host')
  const server = new GssapiServer(helperWith(), KEY)
  const choice = await client.step(await server.step(await client.start()))
  expect([new Uint8Array(choice ?? EMPTY), server.principal]).toEqual([choiceOf(1, 'bob@HOME'), null])
  expect([await server.step(choice), server.principal, await client.step(null)]).toEqual([null, 'bob@HOME', null])
})

test('with mutual authentication, the offer follows an empty token', async () => {
  const server = new GssapiServer(helperWith(Uint8Array.of(7)), KEY)
  expect([await server.step(TICKET), await server.step(null), await server.step(choiceOf(1, ''))]).toEqual([
    Uint8Array.of(7),
    OFFER,
    null,
  ])
  expect(server.principal).toBe('bob@HOME')
})

test.each([
  [choiceOf(1, 'admin@HOME'), 'bob@HOME asks to act as admin@HOME'],
  [choiceOf(1, 'bob'), 'bob@HOME asks to act as bob'],
  [choiceOf(4, ''), 'asks for a SASL security layer'],
  [Uint8Array.of(1), 'asks for a SASL security layer'],
])('the server refuses the choice %#: %s', async (choice, message) => {
  const server = new GssapiServer(helperWith(), KEY)
  await server.step(TICKET)
  await expect(server.step(choice)).rejects.toThrow(message)
  expect(server.principal).toBeNull()
})

test.each([
  ['ends the exchange without an offer', null, 'did not accept the ticket for zk/host'],
  ['offers only encryption', Uint8Array.of(4, 1, 0, 0), 'requires a SASL security layer'],
])('the client refuses a server that %s', async (_, token, message) => {
  const client = new GssapiClient(helperWith(), {}, 'zk/host')
  await client.start()
  await expect(client.step(token)).rejects.toThrow(message)
})
