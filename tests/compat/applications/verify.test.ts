// `tskeeper verify` raises no false alarm on the files of Apache's busy ensembles, whose leaders are killed. Each start purges, and a
// member that was away gets a fuzzy snapshot.

import { SeededRandom } from '@tskeeper/core'
import { onTestFinished, test, vi } from 'vitest'
import { EnsembleLoad } from '../../support/ensemble-load.ts'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { assertVerified } from '../../support/verify.ts'
import { fetchApacheRelease } from '../apache-release.ts'

test.each(['3.4', '3.5', '3.9', '3.10'] as const)("verify has no finding in the files of Apache's %s", async (line) => {
  const release = fetchApacheRelease(line)
  if ('problem' in release) throw new Error(release.problem)
  vi.stubEnv('APACHE_CLASS_PATH', release.classPath)
  onTestFinished(() => void vi.unstubAllEnvs())
  const target = 'apache'
  await using ensemble = await ProcessEnsemble.plan([{ target }, { target }, { target }], {
    config: { snapCount: 400, 'autopurge.purgeInterval': 1, 'autopurge.snapRetainCount': 5 },
    // 3.4 knows no client address in these lines.
    memberConfig: (own): Record<string, string | number> => ({
      clientPort: ensemble.portsOf(own).client,
      clientPortAddress: '127.0.0.1',
      ...Object.fromEntries(ensemble.ids.map((id) => [`server.${id}`, ensemble.memberText(id).replace(/;.*/, '')])),
    }),
  })
  for (const id of ensemble.ids) await ensemble.launch(id)
  await ensemble.whenServing()
  const random = new SeededRandom(1)
  const load = await EnsembleLoad.start({
    ports: ensemble.clientPorts,
    writers: 6,
    sessionTimeoutMs: 8000,
    pauseMs: 20,
    random: () => random.next(),
  })
  try {
    for (let round = 0; round < 2; round++) {
      await load.untilMore(200)
      const leader = await ensemble.whenServing()
      await ensemble.kill(leader)
      await load.untilMore(200)
      await ensemble.launch(leader)
      await ensemble.whenServing()
    }
    const expected = line === '3.4' || line === '3.5' ? /^digests +0 compared;.* without a digest, as/m : undefined
    for (const id of ensemble.ids) await assertVerified(ensemble.serverDirectory(id), expected)
  } finally {
    await load.stop()
  }
})
