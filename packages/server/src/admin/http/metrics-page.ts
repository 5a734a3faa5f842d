// All metrics in the Prometheus text format. The admin server serves this page, and so does the separate metrics port if one is
// configured.

import type { HttpHandler } from '../../runtime/http.ts'
import { observeProcess } from '../../runtime/node/process-monitor.ts'
import { PROMETHEUS_CONTENT_TYPE, prometheusText } from '../../telemetry/metrics/prometheus-text.ts'
import type { AdminContext } from './admin-context.ts'
import { errorPage } from './router.ts'

export const METRICS_PATH = '/metrics'

export function metricsHandler({ config, view }: AdminContext): HttpHandler {
  const process = config.metricsEndpoint.hasProcess ? observeProcess() : null
  return ({ method, path, query }) => {
    if (path !== METRICS_PATH) return errorPage(404, 'Not Found')
    if (method !== 'GET' && method !== 'POST') return errorPage(405, 'Method Not Allowed')
    const names = query.getAll('name[]')
    const text = prometheusText(view.metrics, view.readings, names.length === 0 ? null : new Set(names), process)
    return { status: 200, headers: { 'Content-Type': PROMETHEUS_CONTENT_TYPE }, body: text }
  }
}
