// Records each of the client's requests as an OpenTelemetry span.
//
//   node examples/tracing.mjs

import { subscribe } from 'node:diagnostics_channel'
import { connect } from 'tskeeper/client'

/** A stand-in for `trace.getTracer('tskeeper')` of `@opentelemetry/api`, so that this example runs without it. */
const tracer = {
  startSpan(name, { attributes }) {
    let outcome = 'ok'
    return {
      recordException: (error) => (outcome = error.code),
      setStatus: () => undefined,
      end: () => console.log(`${name} ${attributes['zookeeper.path']}: ${outcome}`),
    }
  },
}

const CLIENT_SPAN = 2
const ERROR_STATUS = 2
/** A request's start and end messages carry the same object. */
const spans = new WeakMap()

subscribe('tskeeper:client:request:start', ({ request }) => {
  const attributes = { 'zookeeper.path': request.path ?? '', 'server.address': request.server ?? '' }
  spans.set(request, tracer.startSpan(`zookeeper ${request.operation}`, { kind: CLIENT_SPAN, attributes }))
})

subscribe('tskeeper:client:request:end', ({ request, error }) => {
  const span = spans.get(request)
  if (error !== null) {
    span?.recordException(error)
    span?.setStatus({ code: ERROR_STATUS, message: error.message })
  }
  span?.end()
})

const zk = await connect(process.env.SERVERS ?? '127.0.0.1:2181')
await zk.create('/traced', 'hello')
await zk.getOrNull('/missing')
await zk.delete('/traced')
await zk.close()
