// Bundles the playground into one HTML file. Its content security policy allows nothing but its own script and style.

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { Plugin } from 'rolldown'
import { bundleScript, bundleStyle } from './browser.ts'
import { ROOT, sourcePath } from './bundle.ts'

const SOURCES = sourcePath('playground/src')
const PLATFORM = join(SOURCES, 'node-platform.ts')
/** The globals of Node that the page replaces with the exports of `PLATFORM`. */
const GLOBALS = ['Buffer', 'SharedArrayBuffer', 'process', 'setImmediate']

const NODE_MODULES: Plugin = {
  name: 'node-modules',
  resolveId: { filter: { id: /^node:/ }, handler: (id) => `\0${id}` },
  load: {
    filter: { id: /^\0node:/ },
    handler: (id) => `module.exports = require(${JSON.stringify(PLATFORM)}).process.getBuiltinModule('${id.slice(1)}')`,
  },
}

/** With `manualUrl`, the page links to the manual. */
export async function playgroundPage(manualUrl?: string): Promise<string> {
  const inject = Object.fromEntries(GLOBALS.map((name): [string, [string, string]] => [name, [PLATFORM, name]]))
  const options = { plugins: [NODE_MODULES], transform: { inject } }
  // The client and the simulator tell errors and classes by their names.
  const { code: script, moduleIds } = await bundleScript(join(SOURCES, 'page/main.tsx'), options, { keepNames: true })
  const style = bundleStyle(join(SOURCES, 'page/page.css'))
  if (/<!--|<\/script/i.test(script)) throw new Error('the script contains text that would end its element')
  const sourceOf = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`
  const policy = `default-src 'none'; script-src ${sourceOf(script)}; style-src ${sourceOf(style)}; img-src data:; base-uri 'none'; form-action 'none'`
  const icon = readFileSync(join(ROOT, 'packages/console/src/icon.svg')).toString('base64')
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>tskeeper playground</title>
<link rel="icon" href="data:image/svg+xml;base64,${icon}">${manualUrl === undefined ? '' : `\n<link rel="help" href="${manualUrl}">`}
<style>${style}</style>
<script type="module">${script}</script>
</head>
<body><noscript>This page needs JavaScript.</noscript></body>
</html>
<!--
${licensesOf(moduleIds.map((id) => relative(ROOT, id).replaceAll('\\', '/'))).replaceAll('--', '- -')}
-->
`
}

/** The page travels alone, so it carries our licence and those of the packages in it. */
function licensesOf(inputs: readonly string[]): string {
  const folders = new Set(inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []))
  const textOf = (folder: string): string => readFileSync(join(ROOT, folder, 'LICENSE'), 'utf8')
  const foreign = [...folders].sort().map((folder) => `${folder.replace(/^.*node_modules\//, '')}\n\n${textOf(folder)}`)
  return [`tskeeper\n\n${textOf('.')}`, ...foreign].join('\n')
}
