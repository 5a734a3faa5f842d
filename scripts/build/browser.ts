// Bundles the script and the style of a page.

import { bundle as bundleCss } from 'lightningcss'
import { build, type InputOptions, type OutputChunk, type OutputOptions } from 'rolldown'
import { ROOT } from './bundle.ts'

const BROWSERS = ['chrome123', 'firefox120', 'safari17.5']
/** The same browsers for Lightning CSS, which has a byte for each part of a version. */
const CSS_TARGETS = { chrome: 123 << 16, firefox: 120 << 16, safari: (17 << 16) | (5 << 8) }

export async function bundleScript(input: string, options: InputOptions = {}, output: OutputOptions = {}): Promise<OutputChunk> {
  const built = await build({
    cwd: ROOT,
    input,
    platform: 'browser',
    tsconfig: false,
    ...options,
    transform: { target: BROWSERS, jsx: { runtime: 'automatic', importSource: 'preact' }, ...options.transform },
    write: false,
    output: { minify: true, comments: false, codeSplitting: false, ...output },
  })
  return built.output[0]
}

export function bundleStyle(filename: string): string {
  return new TextDecoder().decode(bundleCss({ filename, minify: true, targets: CSS_TARGETS }).code)
}
