// Members log in to each other with Kerberos.

import { expect, test } from 'vitest'
import { KerberosRealm } from '../../support/kerberos-realm.ts'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { ensembleOptions, SERVICE } from './site.ts'

test("authentication works in both directions with Apache's server, and an election needs no KDC", async () => {
  await using realm = await KerberosRealm.start({ principals: [SERVICE] })
  const members = [{ target: 'ours' }, { target: 'apache' }, { target: 'ours' }] as const
  await using ensemble = await ProcessEnsemble.plan(members, ensembleOptions(realm))
  await Promise.all([ensemble.launch(1), ensemble.launch(2)])
  // Server 1 has logged in to Apache's quorum port, and Apache's server to the election port of server 1.
  expect(await ensemble.whenServing()).toBe(2)
  await ensemble.launch(3)
  await ensemble.whenServing()
  await (await ensemble.connect(3)).create('/before', '')

  realm.pauseKdc()
  await ensemble.kill(2)
  const leader = await ensemble.whenServing()
  await (await ensemble.connect(leader)).create('/without-kdc', '')

  realm.resumeKdc()
  await ensemble.launch(2)
  // Apache's server can read the node only after a login to the new leader, whichever server that is by now.
  await ensemble.whenServing()
  expect(await (await ensemble.connect(2)).getChildren('/')).toEqual(expect.arrayContaining(['before', 'without-kdc']))
})
