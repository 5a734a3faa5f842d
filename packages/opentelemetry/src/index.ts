// The entry point of the worker thread that a server starts if `tracing.endpoint` is set. The server's `trace.ts` defines the
// messages.

import { parentPort, workerData } from 'node:worker_threads'
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto'
import type { ExporterAnswer, ExporterData, Trace } from '@tskeeper/server'
import { SpanMaker } from './span-maker.ts'

// Importing this module in the main thread has no effect.
if (parentPort !== null) serve(parentPort, workerData as ExporterData)

function serve(port: NonNullable<typeof parentPort>, { endpoint, resource }: ExporterData): void {
  const reply = (problem: string | null): void => port.postMessage({ problem } satisfies ExporterAnswer)
  const maker = new SpanMaker(resource)
  const exporter = new OTLPTraceExporter({ url: endpoint })
  port.on('message', (traces: readonly Trace[]) => {
    exporter.export(maker.spansOf(traces), ({ error }) => reply(error === undefined ? null : problemOf(error)))
  })
  reply(null)
}

/** `code` is an HTTP status or a system error code. The message is empty if all addresses of a host refuse the connection. */
function problemOf({ message, code = '' }: Error & { readonly code?: string | number }): string {
  return message.includes(String(code)) ? message : `${code} ${message}`.trim()
}
