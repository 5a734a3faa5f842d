// `npm run bench` loads this module first. It gives the benchmarks the libraries as users get them, because bundles are faster than
// sources. A client process gets those of another built checkout if BENCH_CHECKOUT names its directory.

import { readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'

const ENTRY_POINTS = new Map([
  ['@tskeeper/client', '.'],
  ['@tskeeper/recipes', './recipes'],
  ['@tskeeper/testing', './testing'],
])

const checkout = process.env['BENCH_CHECKOUT']
const root = checkout === undefined ? new URL('../../../', import.meta.url) : pathToFileURL(`${checkout}/`)
const manifest = JSON.parse(readFileSync(new URL('package.json', root), 'utf8'))

registerHooks({
  resolve(specifier, context, nextResolve) {
    const entryPoint = ENTRY_POINTS.get(specifier)
    if (entryPoint === undefined) return nextResolve(specifier, context)
    const files: { import?: string; default: string } = manifest.exports[entryPoint]
    return nextResolve(new URL(files.import ?? files.default, root).href, context)
  },
})
