/** The echo server as a process. It shows the limit of servers on Node's sockets; see `echo/echo-listener.ts`. */
import { parseArgs } from 'node:util'
import { integerAtLeast, numberOption } from '@tskeeper/harness/command-line'
import { startEchoServer } from './echo/echo-listener.ts'

const { values } = parseArgs({ options: { port: { type: 'string' }, payload: { type: 'string' }, seed: { type: 'string' } } })
startEchoServer(
  numberOption(values, 'port', 2181, { min: 1, max: 65535, isInteger: true }),
  numberOption(values, 'payload', 1024, integerAtLeast(0)),
  numberOption(values, 'seed', 1, integerAtLeast(0)),
)
