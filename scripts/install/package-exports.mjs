import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const PACKAGES = fileURLToPath(new URL('../../packages', import.meta.url))

/** Resolves an import of one of our packages under an export condition, even if npm has not linked the package. */
export function resolveExport(specifier, condition) {
  const [, name, ...entry] = specifier.split('/')
  const subpath = ['.', ...entry].join('/')
  const { exports } = JSON.parse(readFileSync(join(PACKAGES, name, 'package.json'), 'utf8'))
  const isMatch = (pattern) => pattern.endsWith('*') && subpath.startsWith(pattern.slice(0, -1))
  const key = subpath in exports ? subpath : Object.keys(exports).find(isMatch)
  const target = exports[key]?.[condition]
  if (target === undefined) throw new Error(`${specifier} has no export for the condition ${condition}`)
  return join(PACKAGES, name, target.replace('*', subpath.slice(key.length - 1)))
}
