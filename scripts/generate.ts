// Writes the checked-in files that are generated from the sources. For each of them, a test fails when it is out of date.

import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { choiceOption, readCommandLine } from '@tskeeper/harness/command-line'
import { buildIfStale } from './build/current.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))

/** The parts run in this order, and load their modules late, because the later ones import the generated records. */
const PARTS = { protocol, configuration, monitoring, api, commands, kubernetes }
const NAMES = Object.keys(PARTS) as (keyof typeof PARTS)[]

const USAGE = `usage: generate [options]

Writes the generated records, reference pages and manifests.

  --only PART   ${NAMES.join(', ')} (all of them)`

const options = { only: { type: 'string' } } as const
const only = readCommandLine(USAGE, { options }, ({ values }) => choiceOption(values, 'only', null, NAMES))

for (const name of only === null ? NAMES : [only]) await PARTS[name]()

async function protocol(): Promise<void> {
  const { emitAll } = await import('../packages/protocol/generate/emit.ts')
  const { schemaFiles } = await import('../packages/protocol/schema/index.ts')
  for (const [name, text] of emitAll(schemaFiles)) write(`packages/protocol/src/generated/${name}`, text)
}

async function configuration(): Promise<void> {
  const { renderConfigurationPage } = await import('./generate-configuration-docs.ts')
  write('docs/operating/configuration.md', renderConfigurationPage())
}

async function monitoring(): Promise<void> {
  const { renderMonitoringPage } = await import('./generate-monitoring-docs.ts')
  write('docs/operating/monitoring.md', renderMonitoringPage())
}

async function api(): Promise<void> {
  const { apiPages } = await import('./generate-api-docs.ts')
  for (const [name, text] of apiPages()) write(`docs/api/${name}`, text)
}

async function commands(): Promise<void> {
  buildIfStale()
  const { commandPages } = await import('./generate-command-docs.ts')
  for (const [name, text] of await commandPages()) write(`docs/api/${name}`, text)
}

async function kubernetes(): Promise<void> {
  const { MANIFESTS, plainManifests } = await import('./generate-kubernetes-manifests.ts')
  // Only a change of the chart should make a contributor install Helm.
  const isLeftOut = only === null && spawnSync('helm', ['version']).error !== undefined
  if (isLeftOut) console.log(`${MANIFESTS} was not generated, because there is no helm on the PATH.`)
  else write(MANIFESTS, plainManifests())
}

function read(path: string): string {
  return existsSync(join(ROOT, path)) ? readFileSync(join(ROOT, path), 'utf8') : ''
}

/** An unchanged file keeps its modification time, so that it causes no new build. */
function write(path: string, text: string): void {
  if (read(path) === text) return
  writeFileSync(join(ROOT, path), text)
  console.log(`wrote ${path}`)
}
