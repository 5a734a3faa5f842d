import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@tskeeper/protocol/basics'
import { loadConfig } from '@tskeeper/server/internal/config/index'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { expect, onTestFinished, test } from 'vitest'
import type { Environment } from '../../src/command/environment.ts'
import { examineKeytabs } from '../../src/doctor/keytabs.ts'

const MODULE = 'com.sun.security.auth.module.Krb5LoginModule required'
const SERVER = `Server { ${MODULE} useKeyTab=true principal="zk/one@HOME"; };`

test.each([
  [`Server { ${MODULE} principal="zk/one@HOME"; };`, '', 'it needs useKeyTab=true'],
  [`Server { ${MODULE} useKeyTab=true; };`, '', 'the section Server has no principal'],
  [SERVER.slice(0, -1), '', 'jaas.conf:1: the file ends where ; should be'],
  [SERVER.replace('one', '\xe9'), '', 'jaas.conf, line 1: it has an invalid character'],
  [SERVER, 'sasl.serverconfig=Other', 'there is no section Other'],
  [SERVER, 'java.security.krb5.conf=missing.conf', 'missing.conf does not exist'],
])('a login that would stop the server is an error: %s %s', async (logins, setting, problem) => {
  const workingDirectory = mkdtempSync(join(tmpdir(), 'tskeeper-keytabs-'))
  onTestFinished(() => rmSync(workingDirectory, { recursive: true }))
  const path = join(workingDirectory, 'zoo.cfg')
  writeFileSync(path, `dataDir=${workingDirectory}\nclientPort=2181\njava.security.auth.login.config=jaas.conf\n${setting}\n`)
  writeFileSync(join(workingDirectory, 'jaas.conf'), logins, 'latin1')
  const config = loadConfig(path, { disk: new NodeDisk(), logger: silentLogger, workingDirectory, properties: new Map() })
  expect(await examineKeytabs(config, { variables: {}, workingDirectory } as Environment)).toMatchObject([
    { severity: 'error', problem: expect.stringContaining(problem) },
  ])
})
