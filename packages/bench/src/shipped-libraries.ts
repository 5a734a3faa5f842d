// `npm run bench` loads this module first. It gives the benchmarks the libraries as users get them, because bundles are faster than
// sources.

import { registerHooks } from 'node:module'

const LIBRARY = /^@tskeeper\/(client|recipes|testing)$/

registerHooks({
  resolve(specifier, context, nextResolve) {
    const name = LIBRARY.exec(specifier)?.[1]
    const bundle = new URL(`../../../dist/lib/${name}.js`, import.meta.url)
    return nextResolve(name === undefined ? specifier : bundle.href, context)
  },
})
