import { setTimeout } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { installPatroni, PatroniMember } from './patroni-member.ts'
import { Programs } from './programs.ts'
import { creationsOf, look, migrateAndKillLeaders, startApacheEnsemble } from './troubled-ensemble.ts'

const CLUSTER = '/service/shop'

test('Patroni keeps its primary and all rows, and promotes the standby when the primary dies', async () => {
  await using ensemble = await startApacheEnsemble()
  await using programs = new Programs('SIGTERM')
  await installPatroni(programs)
  const primary = await PatroniMember.start(programs, 'one', ensemble.clientPorts)
  await programs.until('the first member leads', () => primary.is('primary'))
  const standby = await PatroniMember.start(programs, 'two', ensemble.clientPorts)
  await programs.until('the second member follows', () => standby.is('synchronous'))
  const ephemerals = ['leader', 'members/one', 'members/two'].map((name) => `${CLUSTER}/${name}`)
  const registered = await creationsOf(ensemble, ephemerals)
  expect(registered).not.toContain(null)

  await primary.sql('create table orders (id int primary key)')
  const inserts = insertUntilFailure(primary)
  let megabytes = 10
  await migrateAndKillLeaders(ensemble, async () => {
    const value = `${megabytes++}MB`
    const rowCount = inserts.count
    await programs.until('the primary stores a setting', () => primary.setParameter('work_mem', value))
    await programs.until('the standby gets it', async () => (await standby.sql('show work_mem')) === value)
    await programs.until('rows are inserted', () => inserts.count > rowCount || inserts.failure !== null)
    expect(inserts.failure).toBeNull()
  })
  expect(await creationsOf(ensemble, ephemerals)).toEqual(registered)
  const meaning = async (name: string) => (await look(ensemble, `${CLUSTER}/${name}`))?.meaning
  expect(await meaning('members/one')).toMatchObject({ role: 'primary', state: 'running', timeline: '1' })
  expect(await meaning('members/two')).toMatchObject({ role: 'replica', replication: 'streaming' })
  expect(await meaning('sync')).toMatchObject({ primary: 'one', 'synchronous standbys': 'two' })
  expect(await meaning('config')).toMatchObject({ 'session timeout in seconds': '30' })
  expect((await meaning('status'))?.['WAL position']).toMatch(/^0\/[\dA-F]+$/)

  await primary.crash()
  await programs.until('the standby is promoted', async () => (await standby.sql('select pg_is_in_recovery()')) === 'f')
  expect(await standby.sql(`select count(*) from orders where id < ${inserts.count}`)).toBe(String(inserts.count))
  expect(await standby.sql('insert into orders values (-1)')).toBe('INSERT 0 1')
  await programs.until('Patroni records the failover', async () => (await look(ensemble, `${CLUSTER}/history`)) !== null)
  await programs.stop(standby.name, 'SIGTERM')
  await ensemble.checkTrees()
  console.log(`Patroni has all of ${inserts.count} rows`)
})

/** Inserts the rows 0, 1, 2 ... in the background. `count` is the number of acknowledged inserts. */
function insertUntilFailure(member: PatroniMember): { readonly count: number; readonly failure: unknown } {
  const state = { count: 0, failure: null as unknown }
  const insert = async (): Promise<never> => {
    for (;;) {
      await member.sql(`insert into orders values (${state.count})`)
      state.count++
      await setTimeout(50)
    }
  }
  insert().catch((error: unknown) => (state.failure = error))
  return state
}
