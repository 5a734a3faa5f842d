// The routes of the admin server, each with its access rule.

import type { HttpRequest, HttpResponse } from '../../runtime/http.ts'
import { HistoryQueryGate } from '../history-query-gate.ts'
import type { AdminContext } from './admin-context.ts'
import { HttpAuthorizer } from './http-authorizer.ts'
import { notFound, type Route, type RouteTable } from './router.ts'

const METHODS = 'GET, HEAD, POST, OPTIONS'

export function adminRoutes(context: AdminContext): RouteTable {
  const { config, console } = context
  const historyQueryGate = new HistoryQueryGate(context)
  const admission = new HttpAuthorizer(context)
  const routes: Route[] = [
    // The route is public, but each command enforces its own access rule.
    {
      prefix: config.admin.commandUrl,
      rule: 'public',
      methods: METHODS,
      load: async () => (await import('./commands.ts')).makeAdminCommandHandler(context, admission),
    },
    {
      prefix: '/history',
      rule: 'reader',
      load: async () => (await import('./history-route.ts')).historyHandler(historyQueryGate),
    },
    {
      prefix: '/metrics',
      rule: 'public',
      methods: METHODS,
      load: async () => (await import('./metrics-page.ts')).metricsHandler(context),
    },
    { prefix: '/health', rule: 'public', load: async () => (await import('./health.ts')).healthHandler(context) },
  ]
  if (console !== null) {
    const deps = { ...context, ...console, historyQueryGate, passwordThrottle: admission.passwordThrottle }
    routes.push({
      prefix: '/console',
      rule: 'console',
      load: async () => (await import('../console/console.ts')).consoleHandler(deps),
    })
    // Redirects `/` to the console.
    routes.push({ prefix: '/', rule: 'public', load: async () => redirectToConsole })
  }
  return { routes, authorizer: admission }
}

/**
 * Imports all route modules in advance. Importing them while serving would delay heartbeats, and an import that fails for lack of
 * file descriptors cannot be retried.
 */
export async function preloadRouteModules(hasConsole: boolean): Promise<void> {
  await import('./commands.ts')
  await import('./history-route.ts')
  await import('./metrics-page.ts')
  await import('./health.ts')
  await import('../load-meter.ts')
  if (hasConsole) await import('../console/console.ts')
}

function redirectToConsole(request: HttpRequest): HttpResponse {
  return request.path === '/' ? { status: 302, headers: { Location: '/console/' } } : notFound(request)
}

/** The metrics port serves only `/metrics`. */
export function metricsRoutes(context: AdminContext): RouteTable {
  const { routes, authorizer } = adminRoutes(context)
  return { routes: routes.filter(({ prefix }) => prefix === '/metrics'), authorizer }
}
