// The leader of three members changes again and again under load. Only the clients of a member that stops may notice more than a delay.

import { fileURLToPath } from 'node:url'
import { runProgram } from '../compat/external-program.ts'
import { ProcessEnsemble, SUPER_IDENTITY } from '../support/process-ensemble.ts'
import { fourLetterWord, freePort, type ServerProcess } from '../support/server-process.ts'
import { Clients } from './leader-changes/clients.ts'
import { delay, expect, type FaultContext, type FaultSuite } from './suite.ts'

const CHANGES = { quick: 8, full: 100 }
const PAUSE_MS = 2000
const TSKEEPER = fileURLToPath(new URL('../../bin/tskeeper', import.meta.url))
const EVENTS = ['SIGKILL', 'SIGTERM', 'pause', 'move-leader'] as const
type LeaderEvent = (typeof EVENTS)[number]

export const leaderChangesSuite: FaultSuite = {
  name: 'leader-changes',
  cases: [
    { name: 'clients of running members keep connections, results, watches and latches', run: changeLeaders, only: 'ours' },
  ],
}

async function changeLeaders(context: FaultContext): Promise<string> {
  const { target, size, rounds, random } = context
  const adminPorts = [await freePort(), await freePort(), await freePort()]
  await using ensemble = await ProcessEnsemble.start([{ target }, { target }, { target }], {
    config: { tickTime: 2000, syncLimit: 5, initLimit: 10, 'admin.enableServer': 'true', 'admin.serverAddress': '127.0.0.1' },
    memberConfig: (id) => ({ 'admin.serverPort': adminPorts[id - 1] ?? null }),
  })
  await using clients = new Clients(ensemble.clientPorts)
  await clients.start()
  let epoch = await settle(ensemble, clients, 'the start')
  const changeCount = rounds ?? CHANGES[size]
  // Each event is equally frequent, and can follow any other.
  const due: LeaderEvent[] = []
  for (let change = 1; change <= changeCount; change++) {
    if (due.length === 0) due.push(...EVENTS)
    const [event] = due.splice(random.below(due.length), 1) as [LeaderEvent]
    const leader = await ensemble.whenServing()
    const step = `change ${change} (${event}, server ${leader})`
    await delay(random.between(0, 200))
    if (event === 'pause') await pause(ensemble.process(leader))
    else if (event === 'move-leader') await moveLeader(random.pick(adminPorts))
    else {
      for (const record of clients.records) record.isMemberStopped = record.member === leader
      await (event === 'SIGKILL' ? ensemble.kill(leader) : ensemble.stop(leader))
      // The other two must manage without the stopped member.
      await ensemble.whenServing()
      await ensemble.launch(leader)
    }
    const previousEpoch = epoch
    epoch = await settle(ensemble, clients, step)
    expect(epoch > previousEpoch, `${step} began no new epoch\n${ensemble.logTails(4000)}`)
    if (change % 10 === 0) context.progress(`${change} changes, epoch ${epoch}`)
  }
  const { records } = clients
  const written = records.flatMap((record) => record.written)
  const events = records.flatMap((record) => record.events.flat())
  const changes = [...new Set([...written, ...events])].sort((left, right) => left - right)
  for (const record of records) record.checkEvents(changes)
  expect(clients.violations.length === 0, clients.violations.join('\n'))
  const unknownCount = records.reduce((sum, record) => sum + record.unknownCount, 0)
  return `${changeCount} changes, ${written.length} writes, ${events.length} events; ${unknownCount} writes without a result on stopped members`
}

async function pause(server: ServerProcess): Promise<void> {
  await server.freeze()
  await delay(PAUSE_MS)
  server.thaw()
}

async function moveLeader(adminPort: number): Promise<void> {
  const options = ['--admin', `127.0.0.1:${adminPort}`, '--auth', `digest ${SUPER_IDENTITY}`]
  const { code, stderr } = await runProgram({ command: TSKEEPER, arguments: ['move-leader', ...options], timeoutMs: 60_000 })
  expect(code === 0, `tskeeper move-leader failed: ${stderr}`)
}

/** Waits until all members serve and all clients have made progress since. Returns the epoch. */
async function settle(ensemble: ProcessEnsemble, clients: Clients, step: string): Promise<number> {
  const status = await fourLetterWord(ensemble.portsOf(await ensemble.whenServing()).client, 'srvr')
  const zxid = Number(/^Zxid: (.*)$/m.exec(status)?.[1])
  await Promise.all(
    clients.records.map((record) =>
      ensemble.eventually(`${record.name} works after ${step}`, async () => {
        const { violations } = clients
        if (violations.length > 0) expect(false, `after ${step}:\n${violations.join('\n')}\n${ensemble.logTails(4000)}`)
        return record.hasPassed(zxid) ? true : null
      }),
    ),
  )
  for (const record of clients.records) record.isMemberStopped = false
  return Math.floor(zxid / 2 ** 32)
}
