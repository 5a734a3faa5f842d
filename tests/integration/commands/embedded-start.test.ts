import { execFile } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { ServerFixture } from '../server-fixture.ts'

test.each(['clientPort', 'admin.serverPort'])('a program ends after its embedded server has found the %s taken', async (key) => {
  await using other = await ServerFixture.start()
  using folder = mkdtempDisposableSync(join(tmpdir(), 'tskeeper-embedded-'))
  const ports = { clientPort: '0', 'admin.serverPort': '0', [key]: String(other.port) }
  const settings = { dataDir: folder.path, clientPortAddress: '127.0.0.1', 'admin.serverAddress': '127.0.0.1', ...ports }
  const program = `import { silentLogger as logger } from 'tskeeper/client'
    import { configFromProperties, nodeRuntime, startServer } from 'tskeeper/server'
    const runtime = nodeRuntime()
    const sources = { disk: runtime.disk, logger, workingDirectory: '/', properties: new Map() }
    const config = configFromProperties(new Map(Object.entries(${JSON.stringify(settings)})), sources)
    await startServer(config, { runtime, logger }).catch(() => console.log('refused'))`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], { timeout: 60_000 })
  expect(stdout).toBe('refused\n')
})
