// Runs one instance of the service, with simulated work. Start several, and kill some:
//
//   node examples/service/main.ts

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { digestMd5, type LogFields, silentLogger } from 'tskeeper/client'
import { z } from 'zod'
import { Service, type Work } from './service.ts'

const pemFile = z.string().transform((path) => readFileSync(path))
const env = z
  .object({
    SERVERS: z.string().default('127.0.0.1:2181'),
    TLS_CA: pemFile.optional(),
    /** The certificate together with its key. */
    TLS_CERT: pemFile.optional(),
    SASL_USER: z.string().optional(),
    SASL_PASSWORD: z.string().default(''),
    ADDRESS: z.string().default('127.0.0.1'),
    PORT: z.coerce.number().default(0),
    INBOXES: z.string().default('a,b,c,d,e,f'),
    SESSION_MS: z.coerce.number().default(10_000),
    DRAIN_MS: z.coerce.number().default(5_000),
    WORK_MS: z.coerce.number().default(300),
  })
  .parse(process.env)

const tls = { ...(env.TLS_CA && { ca: env.TLS_CA }), ...(env.TLS_CERT && { certificate: env.TLS_CERT, key: env.TLS_CERT }) }
const security = {
  ...((env.TLS_CA ?? env.TLS_CERT) && { tls }),
  ...(env.SASL_USER && { sasl: digestMd5(env.SASL_USER, env.SASL_PASSWORD) }),
}

// With pino, this is `const logger = fromPino(pino())`.
const errorsAsText = (_: string, value: unknown): unknown => (value instanceof Error ? String(value) : value)
const print = (level: string) => (msg: string, fields?: LogFields) =>
  console.log(JSON.stringify({ time: Date.now(), level, msg, ...fields }, errorsAsText))
const logger = { ...silentLogger, info: print('info'), warn: print('warn'), error: print('error') }

const work: Work = {
  async plan() {
    const id = randomUUID()
    logger.info('planned', { id })
    return [{ id, to: 'customer@example.com' }]
  },
  async send({ id, to }, { sender }, { id: job, signal, attempt }) {
    // `tskeeper queue /mailer/mails --job` takes the job's id.
    logger.info('sending', { id, job, to, sender, attempt })
    await sleep(env.WORK_MS, undefined, { signal })
    logger.info('sent', { id })
  },
  async archive({ id, sender }) {
    logger.info('archived', { id, sender })
  },
  async readInbox(inbox, signal) {
    logger.info('reading', { inbox })
    if (!signal.aborted) await once(signal, 'abort')
    logger.info('stopped reading', { inbox })
  },
}

const shutdown = new AbortController()
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => shutdown.abort())

const service = new Service(
  {
    servers: env.SERVERS,
    security,
    name: `mailer-${hostname()}-${process.pid}`,
    sessionTimeoutMs: env.SESSION_MS,
    drainMs: env.DRAIN_MS,
    inboxes: env.INBOXES.split(','),
    logger,
  },
  work,
)
const health = createServer((_request, response) => {
  const problems = service.problems()
  response.writeHead(problems.length === 0 ? 200 : 503, { 'content-type': 'application/json' }).end(JSON.stringify({ problems }))
})
await once(health.listen(env.PORT, env.ADDRESS), 'listening')
const { port } = health.address() as AddressInfo
logger.info('listening', { url: `http://${env.ADDRESS}:${port}/` })

await service.run(env.ADDRESS, port, shutdown.signal)
// Abandoned work must not keep the process alive: other instances take it over now.
process.exit()
