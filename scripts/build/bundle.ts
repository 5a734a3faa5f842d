// Bundles sources with Rolldown.
//
// A bundle loads faster than its modules, and also runs faster. The engine compiles the constants of a module into its code, but reads an
// imported constant each time. See docs/internals/performance.md.

import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build, type OutputOptions, type Plugin } from 'rolldown'
import { commitDefinition } from './commit.ts'

export const ROOT: string = fileURLToPath(new URL('../..', import.meta.url))

export interface Bundle {
  /** The sources below `packages/`, by the names of their output files. */
  readonly entries: Readonly<Record<string, string>>
  readonly output: OutputOptions
  readonly plugins?: readonly Plugin[]
  /** Matches the packages that stay outside the bundle. */
  readonly external?: RegExp
}

/** By default, dynamic imports and shared modules get files of their own. */
export async function bundle({ entries, output, plugins = [], external }: Bundle): Promise<void> {
  await build({
    cwd: ROOT,
    platform: 'node',
    input: Object.fromEntries(Object.entries(entries).map(([name, path]) => [name, sourcePath(path)])),
    plugins: [...plugins],
    external: external ?? [],
    tsconfig: false,
    // ES2025 lacks `using`, which not every bundler and browser can read.
    transform: { target: 'es2025', define: commitDefinition() },
    preserveEntrySignatures: 'allow-extension',
    output: {
      comments: false,
      // Jest refuses `import()` in the tests of a CommonJS project.
      dynamicImportInCjs: false,
      // Stack traces in logs need the names and the lines. V8 keeps the text in memory, at one byte for each character of ASCII.
      minify: { compress: true, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
      ...output,
    },
  })
}

export function sourcePath(path: string): string {
  return resolve(ROOT, 'packages', path)
}
