// Runs a server inside this process, on a free port and in a temporary directory, as a test would.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configFromProperties, nodeRuntime, silentLogger, startServer } from 'tskeeper/server'

const directory = mkdtempSync(join(tmpdir(), 'tskeeper-example-'))
const runtime = nodeRuntime()
// The keys are those of zoo.cfg. Port 0 is any free port.
const properties = new Map([
  ['dataDir', directory],
  ['clientPort', '0'],
  ['clientPortAddress', '127.0.0.1'],
  ['admin.enableServer', 'false'],
])
const sources = { disk: runtime.disk, logger: silentLogger, workingDirectory: directory, properties: new Map() }
const config = configFromProperties(properties, sources)
const server = await startServer(config, { runtime, logger: silentLogger })
console.log(`serving on 127.0.0.1:${server.clientPort}`)
await server.stop()
rmSync(directory, { recursive: true })
console.log('stopped')
