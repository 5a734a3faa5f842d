import { copyFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { freePort } from '../../support/server-process.ts'
import { CleanMachine, released } from './released.ts'

test("the single file's shell names the missing Kerberos package, and finds it through NODE_PATH", {
  timeout: 180_000,
}, async () => {
  using machine = new CleanMachine({ isOnline: true })
  const { home } = machine
  const properties = join(home, 'client.properties')
  writeFileSync(join(home, 'jaas.conf'), 'Client { com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true; };')
  writeFileSync(properties, 'java.security.auth.login.config=jaas.conf\n')
  const shell = [
    'node',
    'tskeeper.mjs',
    'shell',
    '-client-configuration',
    properties,
    '-server',
    `127.0.0.1:${await freePort()}`,
    'version',
  ]
  copyFileSync(released(/^tskeeper-[\d.]+\.mjs$/), join(home, 'tskeeper.mjs'))
  const refused = await machine.run('/usr/bin/env', ...shell)
  expect(refused).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('needs the package @tskeeper/kerberos') })

  const prefix = join(home, 'optional')
  await machine.must('npm', 'install', '--prefer-offline', '--no-audit', '--prefix', prefix, released(/^tskeeper-kerberos-/))
  await machine.must('/usr/bin/env', `NODE_PATH=${prefix}/node_modules`, ...shell)
})
