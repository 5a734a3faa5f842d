// Routes admin requests by path prefix. Each handler is created on its first request.

import type { HttpRequest, HttpResponse } from '../../runtime/http.ts'
import type { CallerPermissions } from '../../security/auth/access-control.ts'
import { commandFailure } from './command.ts'
import type { AccessRule, HttpAuthorizer } from './http-authorizer.ts'

/** Gets only requests that the route's rule admits. May throw like an `HttpHandler`. */
export type RouteHandler = (request: HttpRequest, access: CallerPermissions) => HttpResponse | Promise<HttpResponse>

/** A route receives every request for its prefix and for the paths below it. */
export interface Route {
  /** Has no trailing slash, for example `/console`. The prefix `/` matches all paths that no other route matches. */
  readonly prefix: string
  readonly rule: AccessRule
  /** The router answers `OPTIONS` with these methods. Without them, the handler gets such requests. */
  readonly methods?: string
  readonly load: () => Promise<RouteHandler>
}

export interface RouteTable {
  readonly routes: readonly Route[]
  readonly authorizer: Pick<HttpAuthorizer, 'admit'>
}

export class Router {
  /** Longer prefixes first. */
  private readonly routes: readonly Route[]
  private readonly authorizer: RouteTable['authorizer']
  private readonly loaded = new Map<Route, Promise<RouteHandler>>()

  constructor({ routes, authorizer }: RouteTable) {
    this.authorizer = authorizer
    this.routes = routes.toSorted((left, right) => right.prefix.length - left.prefix.length)
  }

  async handle(request: HttpRequest): Promise<HttpResponse> {
    if (request.method === 'TRACE') return errorPage(403, 'Forbidden')
    const route = this.routes.find(({ prefix }) => isBelow(request.path, prefix))
    if (route === undefined) return notFound(request)
    const access = this.authorizer.admit(request, route.rule)
    if ('error' in access) return commandFailure(route.prefix.slice(1), access.error, access.status)
    if (request.method === 'OPTIONS' && route.methods !== undefined) return allow(route.methods)
    let handler = this.loaded.get(route)
    if (handler === undefined) {
      handler = route.load()
      this.loaded.set(route, handler)
    }
    return (await handler)(request, access)
  }
}

function isBelow(path: string, prefix: string): boolean {
  return prefix === '/' || path === prefix || path.startsWith(`${prefix}/`)
}

function allow(methods: string): HttpResponse {
  return { status: 200, headers: { Allow: methods } }
}

/** The answer for a path without a route. Apache's server accepts `OPTIONS` for every path, and HAProxy's checks send that method. */
export function notFound({ method }: HttpRequest): HttpResponse {
  return method === 'OPTIONS' ? allow('OPTIONS') : errorPage(404, 'Not Found')
}

/** A minimal HTML error page. */
export function errorPage(status: number, reason: string): HttpResponse {
  const title = `Error ${status} ${reason}`
  return {
    status,
    headers: { 'Content-Type': 'text/html; charset=utf-8' },
    body: `<!doctype html>\n<html lang="en"><head><title>${title}</title></head><body><h1>${title}</h1></body></html>\n`,
  }
}
