// Builds the libraries of the package `tskeeper`, and the two optional packages.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { bundle, sourcePath } from './bundle.ts'
import { writeDeclarations } from './declarations.ts'
import { buildServerFiles } from './program.ts'

/** Two bundles, so that a program that imports the client or the recipes loads none of the server's code. */
const CLIENT_SIDE = { client: 'client/src/index.ts', portable: 'client/src/portable.ts', recipes: 'recipes/src/index.ts' }
const SERVER_SIDE = { server: 'server/src/index.ts', testing: 'testing/src/index.ts' }

/** Node and bundlers get ES modules, also for `require`. The CommonJS copy is for Jest, which needs a flag to load ES modules. */
export async function buildLibraries(directory: string): Promise<void> {
  const commonjs = join(directory, 'commonjs')
  await Promise.all([buildFormat(join(directory, 'lib'), 'esm'), buildFormat(commonjs, 'cjs')])
  writeFileSync(join(commonjs, 'package.json'), '{ "type": "commonjs" }\n')
  writeDeclarations({ ...CLIENT_SIDE, ...SERVER_SIDE }, join(directory, 'types'))
}

async function buildFormat(dir: string, format: 'esm' | 'cjs'): Promise<void> {
  await Promise.all([
    bundle({ entries: CLIENT_SIDE, output: { dir, format, chunkFileNames: 'shared-[name].js', sourcemap: true } }),
    // The server's source maps would take megabytes.
    bundle({ entries: SERVER_SIDE, output: { dir, format, chunkFileNames: 'serve-[name].js' } }),
    buildServerFiles({ dir, format }),
  ])
}

/** The packages that depend on other people's code, by their folders, each with its entries. */
export const OPTIONAL_PACKAGES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  kerberos: { index: 'kerberos/src/index.ts', helper: 'kerberos/src/helper/main.ts' },
  opentelemetry: { index: 'opentelemetry/src/index.ts' },
}

export async function buildOptionalPackages(): Promise<void> {
  for (const [name, entries] of Object.entries(OPTIONAL_PACKAGES)) {
    const dir = sourcePath(`${name}/dist`)
    await bundle({ entries, external: /^(@opentelemetry\/|koffi$)/, output: { dir, cleanDir: true } })
    writeDeclarations({ index: `${name}/src/index.ts` }, join(dir, 'types'))
  }
}
