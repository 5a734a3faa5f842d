// Some tests of earlier releases import internal modules that have since been moved, merged or renamed. The suite rewrites its copy
// of those tests, so that the product needs no aliases. Public names never belong here.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

/** Today's name for each earlier one. */
type Names = Readonly<Record<string, string>>

/** By a module's earlier path in `packages/`, or its specifier: today's path, and the renamed exports. */
const MODULES: Readonly<Record<string, { readonly path?: string; readonly names?: Names }>> = {
  '@tskeeper/protocol/layouts': { names: { LINE_KINDS: 'WAIT_QUEUE_MARKERS', READ: 'READ_LOCK_MARKER' } },
  'client/src/callbacks.ts': { path: 'client/src/callback-errors.ts' },
  'client/src/operations/read-operations.ts': { names: { readChildren: 'decodeChildNames' } },
  'client/src/runtime/soonest.ts': { path: 'client/src/runtime/microtask.ts', names: { soonest: 'runInMicrotask' } },
  'client/src/watch/event-position.ts': {
    path: 'client/src/watch/resume-point-tracker.ts',
    names: { EventPosition: 'ResumePointTracker' },
  },
  'recipes/src/cache/sources.ts': {
    path: 'recipes/src/cache/observation-sources.ts',
    names: { treeSource: 'createTreeObservationSource' },
  },
  'recipes/src/line/directory.ts': {
    path: 'recipes/src/nodes/directory.ts',
    names: { PIN: 'CONTAINER_PIN_NAME', inDirectory: 'createInDirectory' },
  },
  'recipes/src/line/layout.ts': {
    path: 'recipes/src/wait-queue/node-name-layout.ts',
    names: { LINE_KINDS: 'WAIT_QUEUE_MARKERS' },
  },
  'recipes/src/line/place.ts': {
    path: 'recipes/src/wait-queue/contender-node.ts',
    names: { sortLine: 'sortWaitQueue', findObstacle: 'findBlockingNode' },
  },
  'recipes/src/line/sequence.ts': { path: 'recipes/src/wait-queue/sequence.ts' },
  'recipes/src/lock/loss-signal.ts': { path: 'recipes/src/lock/lease-loss-signal.ts', names: { LossSignal: 'LeaseLossSignal' } },
  'recipes/src/partition/shares.ts': {
    path: 'recipes/src/partition/shard-assignment.ts',
    names: {
      formatList: 'formatShardList',
      parseLists: 'parseShardLists',
      shareByLists: 'assignShardsByLists',
      shareOf: 'assignedShards',
    },
  },
  'recipes/src/queue/entry-name.ts': { names: { entryKind: 'entryNamePrefix' } },
  'recipes/src/queue/queue-view.ts': {
    path: 'recipes/src/queue/backlog-cache.ts',
    names: { warnIfTooLong: 'warnIfQueueTooLong' },
  },
  'recipes/src/session/cancellation.ts': { names: { firstOf: 'raceWithSignal', waiterCount: 'promiseWaiterCount' } },
  'recipes/src/session/persevere.ts': {
    path: 'recipes/src/session/retry.ts',
    names: { persevereAcrossSessions: 'retryAcrossSessions', persevere: 'retryInSession' },
  },
  'recipes/src/state/latest.ts': { path: 'recipes/src/state/latest-value.ts', names: { Latest: 'LatestValue' } },
  'server/src/runtime/node/engine.ts': {
    path: 'server/src/runtime/node/engine-tuning.ts',
    names: { hasSharedPorts: 'supportsReusePort' },
  },
  'testing/src/server-life.ts': { path: 'testing/src/server-lifecycle.ts', names: { ServerLife: 'ServerLifecycle' } },
  'testing/src/waiting.ts': { path: 'testing/src/eventually.ts', names: { PATIENCE_MS: 'DEFAULT_WAIT_TIMEOUT_MS' } },
}

/** By the earlier test's path in `packages/`: the renamed internal members, which it calls or expects as keys. */
const MEMBERS: Readonly<Record<string, Names>> = {
  'client/test/session/last-zxid.test.ts': { note: 'record' },
  'client/test/watch/missed-events.test.ts': { noteEvent: 'recordEvent', notePing: 'recordPing', told: 'delivered' },
  'testing/test/server-life.test.ts': { own: 'addResource', tell: 'dispatch' },
}

function withCurrentNames(packages: string, file: string): string {
  let text = readFileSync(file, 'utf8').replace(/^import \{([^}]*)\} from '([^']+)'/gm, (_, list: string, specifier: string) => {
    const key = specifier.startsWith('.') ? relative(packages, join(dirname(file), specifier)) : specifier
    const { path, names = {} } = MODULES[key] ?? {}
    const imported = list.replace(/(\w+)(?: as (\w+))?/g, (same, name: string, alias?: string) =>
      names[name] === undefined ? same : `${names[name]} as ${alias ?? name}`,
    )
    return `import {${imported}} from '${path === undefined ? specifier : relative(dirname(file), join(packages, path))}'`
  })
  for (const [earlier, current] of Object.entries(MEMBERS[relative(packages, file)] ?? {}))
    text = text.replaceAll(`.${earlier}(`, `.${current}(`).replaceAll(`, ${earlier}: `, `, ${current}: `)
  return text
}

/** Rewrites the tests in a folder of `tree`, which is a copy of a release. */
export function applyRenames(tree: string, folder: string): void {
  for (const name of readdirSync(join(tree, folder), { recursive: true, encoding: 'utf8' })) {
    const path = join(tree, folder, name)
    if (name.endsWith('.ts')) writeFileSync(path, withCurrentNames(join(tree, 'packages'), path))
  }
}
