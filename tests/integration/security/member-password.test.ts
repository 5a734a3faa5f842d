// `quorum.auth.password` on real processes.

import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { PASSWORD_LOGIN, PASSWORD_STEPS, writeMemberLoginFile } from '../../support/member-login.ts'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { fourLetterWord, freePort, type ServerConfig } from '../../support/server-process.ts'

vi.setConfig({ testTimeout: 120_000 })

const VOTER = { target: 'ours' } as const
const OBSERVER = { target: 'ours', role: 'observer' } as const

function untilLogged(ensemble: ProcessEnsemble, id: number, pattern: RegExp): Promise<unknown> {
  return ensemble.eventually(`server ${id} logs ${pattern}`, () => Promise.resolve(pattern.exec(ensemble.process(id).log())))
}

test('the rolling steps keep the ensemble and its observer serving', async () => {
  let step: ServerConfig = {}
  await using ensemble = await ProcessEnsemble.start([VOTER, VOTER, VOTER, OBSERVER], { memberConfig: () => step })
  for (step of PASSWORD_STEPS) await ensemble.renewEach()
  await (await ensemble.connect(4)).create('/after', 'x')
  await ensemble.checkTrees()
  for (const id of ensemble.ids) expect(ensemble.process(id).log()).toContain('and requires them to authenticate')
})

const LOGINS = { no: {}, the: PASSWORD_LOGIN, another: { 'quorum.auth.password': 'the-secret-of-another-ensemble' } }

// The ids decide which side keeps an election connection.
test.each([
  [3, 'no', 'the'],
  [1, 'no', 'the'],
  [3, 'another', 'the'],
  [1, 'another', 'the'],
  [3, 'the', 'no'],
  [1, 'the', 'no'],
] as const)('member %i with %s password stays outside an ensemble with %s password, and says why', async (odd, own, usual) => {
  await using ensemble = await ProcessEnsemble.plan([VOTER, VOTER, VOTER], {
    memberConfig: (id) => LOGINS[id === odd ? own : usual],
  })
  const others = ensemble.ids.filter((id) => id !== odd)
  for (const id of others) await ensemble.launch(id)
  await ensemble.whenServing(others)
  await ensemble.launch(odd)
  const reason = RegExp(`login with servers ${others.join(' and ')} is refused.*quorum\\.auth\\.password`)
  await untilLogged(ensemble, odd, reason)
  expect(await fourLetterWord(ensemble.portsOf(odd).client, 'srvr')).toMatch(reason)
  expect(await ensemble.mode(odd)).toBeNull()
  expect(ensemble.process(odd).log()).not.toMatch(/user peer|invalid length/)
  if (usual === 'the') await untilLogged(ensemble, 2, RegExp(`\\(server ${odd}\\) was closed: SASL is required here`))
})

test('a repeated refusal is logged three times a minute', async () => {
  await using ensemble = await ProcessEnsemble.plan([VOTER, VOTER, VOTER], { config: PASSWORD_LOGIN })
  await ensemble.launch(1)
  await untilLogged(ensemble, 1, /Cannot connect to the election port/)
  const send = async (text: string): Promise<void> => {
    const socket = connect(ensemble.portsOf(1).election, '127.0.0.1').on('error', () => {})
    // The handshake of server 3 in the oldest format.
    socket.end(Buffer.concat([Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 3), Buffer.from(text)]))
    await new Promise((resolve) => socket.resume().once('close', resolve))
  }
  for (let count = 0; count < 10; count++) await send('no login')
  await send('')
  await untilLogged(ensemble, 1, /SASL is required here: the connection was closed/)
  expect(
    ensemble
      .process(1)
      .log()
      .match(/it does not authenticate/g),
  ).toHaveLength(3)
})

test("the leader's quorum port and an observer master's port refuse a connection without a login", async () => {
  const observerMasterPort = await freePort()
  await using ensemble = await ProcessEnsemble.start([VOTER, VOTER, OBSERVER], {
    config: { ...PASSWORD_LOGIN, observerMasterPort },
  })
  const leader = await ensemble.whenServing()
  await (await ensemble.connect(3)).create('/through-the-follower', 'x')
  for (const [id, port] of [
    [leader, ensemble.portsOf(leader).quorum],
    [3 - leader, observerMasterPort],
  ] as const) {
    // The start of the first packet of an observer that has no password: its type and its zxid.
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    socket.write(Uint8Array.of(0, 0, 0, 16, ...new Uint8Array(20)))
    await new Promise((resolve) => socket.resume().once('close', resolve))
    expect(socket.bytesRead).toBe(0)
    await untilLogged(ensemble, id, /A server at \S+ was refused: SASL is required here/)
  }
})

test("the password works beside a site's JAAS file, and replaces the members' sections in it with a warning", async () => {
  const files = new Map<number, Record<string, string>>()
  await using ensemble = await ProcessEnsemble.plan([VOTER, VOTER, VOTER], {
    config: { 'quorum.auth.password': 'not the one in the sections' },
    systemProperties: (id) => files.get(id) ?? {},
  })
  await ensemble.launch(1)
  const forKafka = join(ensemble.directory, 'kafka.conf')
  writeFileSync(forKafka, 'Server { org.apache.kafka.common.security.plain.PlainLoginModule required user_kafka="secret"; };')
  files.set(2, { 'java.security.auth.login.config': forKafka }).set(3, writeMemberLoginFile(ensemble.directory))
  for (const id of [2, 3]) await ensemble.launch(id)
  await ensemble.whenServing()
  expect(ensemble.process(2).log()).toContain('Clients can authenticate with SASL (DIGEST-MD5)')
  const warns = (id: number): boolean => ensemble.process(id).log().includes('not with QuorumServer and QuorumLearner')
  expect(ensemble.ids.map(warns)).toEqual([false, false, true])
})
