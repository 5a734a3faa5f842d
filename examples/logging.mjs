// Adapts the client's log to a logger that takes the fields first, as pino and bunyan do.
//
//   node examples/logging.mjs

import { connect, fromPino } from 'tskeeper/client'

/** A stand-in for `pino({ level: 'info' })`, so that this example runs without pino. */
const pino = Object.fromEntries(
  ['info', 'warn', 'error'].map((level) => [
    level,
    ({ err, ...fields }, msg) => console.log(JSON.stringify({ level, msg, ...fields, ...(err && { err: err.message }) })),
  ]),
)

const zk = await connect(process.env.SERVERS ?? '127.0.0.1:2181', { logger: fromPino(pino) })
await zk.put('/logged', 'first')
await zk.get('/logged', {
  watch: () => {
    throw new Error('a mistake in a callback')
  },
})
await zk.put('/logged', 'second')
await zk.delete('/logged')
await zk.close()
