import { expect, test } from 'vitest'
import { Machine } from '../../src/world/machine.ts'
import { VirtualNetwork } from '../../src/world/virtual-network.ts'
import { World } from '../../src/world/world.ts'

/** Two networks, each with a listening host named `zk`, and a caller in the first. */
function twoNamespaces() {
  const world = new World(1)
  const network = new VirtualNetwork(world)
  const { pool } = network
  let outcome = ''
  const host = (within: VirtualNetwork, name: string): Machine => {
    const machine = new Machine(world, name, '10.0.0.1')
    machine.boot()
    pool.add(within, machine, 'zk')
    within.of(machine).listen(
      { host: '', port: 1, backlog: 1, keepAlive: false },
      () => (outcome = name),
      () => {},
    )
    return machine
  }
  const stranger = host(new VirtualNetwork(world, pool), 'stranger')
  const own = host(network, 'own')
  const caller = new Machine(world, 'caller', '10.0.1.1')
  caller.boot()
  /** Returns the name of the machine that accepts, or the error's code. */
  const dial = async (): Promise<string> => {
    outcome = ''
    const failed = (error: Error | null): void => void (outcome ||= error?.message.split(' ')[0] ?? '')
    network.lookUp(caller, 'zk', (error, addresses) => {
      if (error !== null) return failed(error)
      const options = { host: 'zk', addresses, port: 1, timeoutMs: 50, noDelay: true, keepAlive: false }
      network.of(caller).connect(options, { onData() {}, onDrain() {}, onEnd() {}, onClose() {} }, failed)
    })
    await world.runUntil(world.nowMs + 100)
    return outcome
  }
  return { network, pool, own, stranger, dial }
}

test('a stale name leads to whichever machine has the address', async () => {
  const { network, pool, own, stranger, dial } = twoNamespaces()
  expect(await dial()).toBe('own')
  const publish = pool.release(own, { address: 'unused', isNameGone: false })
  pool.acquire(own)
  expect(await dial()).toBe('EHOSTUNREACH')
  pool.areFreeAddressesSilent = true
  expect(await dial()).toBe('ETIMEDOUT')
  pool.release(stranger, { address: 'foreign', isNameGone: false })
  pool.acquire(stranger)
  expect([await dial(), network.isAddressable(own.address)]).toEqual(['stranger', false])
  publish()
  expect([await dial(), network.isAddressable(own.address)]).toEqual(['own', true])
})

test('a name that is gone and a name server that is down give different errors', async () => {
  const { network, pool, own, dial } = twoNamespaces()
  pool.release(own, { address: 'any', isNameGone: true })
  expect(await dial()).toBe('ENOTFOUND')
  network.stopNameServer(false)
  expect(await dial()).toBe('EAI_AGAIN')
})
