// Builds the command, which includes the server.

import { chmodSync, copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { OutputOptions, Plugin } from 'rolldown'
import { bundle, ROOT } from './bundle.ts'
import { writeConsolePage } from './console-page.ts'

const MAIN = 'cli/src/main.ts'
const SHEBANG = '#!/usr/bin/env node'

/** Writes `main.js` and its chunks: one for each command, loaded on demand, and those of the server. */
export async function buildProgram(dir: string): Promise<void> {
  const { plugin, codeSplitting } = neededAtOnce()
  await Promise.all([
    bundle({
      entries: { main: MAIN },
      plugins: [SERVER_APART],
      output: { dir, chunkFileNames: 'cli-[name].js', postBanner: ({ isEntry }) => (isEntry ? SHEBANG : '') },
    }),
    bundle({
      entries: { server: 'server/src/launcher-api.ts' },
      plugins: [plugin],
      output: { dir, chunkFileNames: 'serve-[name].js', codeSplitting },
    }),
    buildServerFiles({ dir }),
  ])
  chmodSync(join(dir, 'main.js'), 0o755)
  // Messages name this file to users without a configuration.
  copyFileSync(join(ROOT, 'conf/zoo_sample.cfg'), join(dir, 'zoo_sample.cfg'))
}

/** Writes the files that a server looks for beside its own: the program of an I/O thread, and the console's page. */
export async function buildServerFiles(output: OutputOptions & { readonly dir: string }): Promise<void> {
  const entries = { 'io-thread-main': 'server/src/connections/threads/io-thread-main.ts' }
  await bundle({ entries, output: { ...output, codeSplitting: false } })
  await writeConsolePage(join(output.dir, 'console-page'))
}

/** The commands import the server's program from its own file. */
const SERVER_APART: Plugin = {
  name: 'server-apart',
  resolveId: {
    filter: { id: /^@tskeeper\/server\/internal\/launcher-api$/ },
    handler: () => ({ id: './server.js', external: 'relative' }),
  },
}

/**
 * Inlines all modules that an entry needs at startup into the entry's file, even shared ones, so that an idle server loads only
 * about a dozen files. With three times as many, V8 would optimize the module loader, and its compiler takes 4 MB.
 */
function neededAtOnce(): { readonly plugin: Plugin; readonly codeSplitting: NonNullable<OutputOptions['codeSplitting']> } {
  const modules = new Set<string>()
  const plugin: Plugin = {
    name: 'needed-at-once',
    buildEnd() {
      const add = (id: string): void => {
        if (modules.has(id)) return
        modules.add(id)
        for (const imported of this.getModuleInfo(id)?.importedIds ?? []) add(imported)
      }
      for (const id of this.getModuleIds()) if (this.getModuleInfo(id)?.isEntry === true) add(id)
    },
  }
  const groups = [{ name: 'entry', test: (id: string): boolean => modules.has(id) }]
  return { plugin, codeSplitting: { includeDependenciesRecursively: false, groups } }
}

/** Writes the whole program, with server and shell, as one file that runs anywhere. */
export async function buildSingleFile(file: string): Promise<void> {
  const page = mkdtempSync(join(tmpdir(), 'tskeeper-page-'))
  await writeConsolePage(page)
  const files = readdirSync(page).map((name) => [name, readFileSync(join(page, name)).toString('base64')] as const)
  rmSync(page, { recursive: true })
  const embeddedPage: Plugin = {
    name: 'embedded-page',
    load: {
      filter: { id: /[\\/]embedded-page\.ts$/ },
      handler: () => `export const embeddedPage = ${JSON.stringify(Object.fromEntries(files))}`,
    },
  }
  await bundle({ entries: { main: MAIN }, plugins: [embeddedPage], output: { file, codeSplitting: false, postBanner: SHEBANG } })
  chmodSync(file, 0o755)
}
