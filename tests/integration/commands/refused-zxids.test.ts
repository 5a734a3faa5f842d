import { expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

test('doctor reports clients that keep being refused for their zxid, until the servers have reached it', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const doctor = async (): Promise<string> => {
    const environment = new FakeEnvironment()
    await runCommand(['doctor', `127.0.0.1:${server.port}`, '--json'], environment)
    return environment.stdout
  }
  const knock = (): Promise<void> => expect(server.connect({ lastZxidSeen: 2 })).rejects.toThrow()
  await knock()
  expect(await doctor()).not.toContain('keep being refused')
  await knock()
  await knock()
  expect(await doctor()).toMatch(/they have seen zxid 0x2 and the servers are only at 0x0\..*--skip-epochs 1000/s)
  await (await server.connect()).create('/second')
  expect(await doctor()).not.toContain('keep being refused')
})
