import { expect, test } from 'vitest'
import { type Route, Router } from '../../../src/admin/http/router.ts'
import type { HttpRequest, HttpResponse } from '../../../src/runtime/http.ts'
import { FakeAdmin } from './fake-admin.ts'

const loads: string[] = []

function route(prefix: string): Route {
  return {
    prefix,
    rule: 'public',
    load: async () => {
      loads.push(prefix)
      return () => ({ status: 200, body: prefix })
    },
  }
}

function routerOf(...routes: Route[]): Router {
  return new Router({ routes, authorizer: new FakeAdmin().table.authorizer })
}

function ask(router: Router, path: string): Promise<HttpResponse> {
  return router.handle({ method: 'GET', path, header: (_name: string): string | null => null } as HttpRequest)
}

test('the longest prefix of whole path segments wins, and its handler loads on the first request', async () => {
  const router = routerOf(route('/'), route('/console'), route('/console/events'))
  const prefixes = ['/', '/x', '/console', '/console/', '/console/a.js', '/consoles', '/console/events', '/console/events/1']
  const answers = await Promise.all(prefixes.map(async (path) => (await ask(router, path)).body))
  expect(answers).toEqual(['/', '/', '/console', '/console', '/console', '/', '/console/events', '/console/events'])
  expect(loads).toEqual(['/', '/console', '/console/events'])
})

test('a path without a route gets 404', async () => {
  expect((await ask(routerOf(route('/a')), '/')).status).toBe(404)
})
