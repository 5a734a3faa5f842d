import type { Route } from '../route.ts'

/** The route for the text in the search field: the node for a path, and a search otherwise. Null for empty text. */
export function searchRouteOf(typed: string): Route | null {
  const text = typed.trim()
  if (text === '') return null
  if (!text.startsWith('/')) return { page: 'search', text }
  // Pasted paths often have doubled or trailing slashes.
  return { page: 'tree', path: `/${text.split('/').filter(Boolean).join('/')}` }
}
