// A model that takes a rule from the product agrees with every mistake in that rule. So models and oracles get only types,
// constants and codecs from it.

import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { repositoryFiles } from '../support/repository-files.ts'

/** Files, and folders of files, that judge the product. */
const MODELS = [
  'packages/core/test/tree/tree-model.ts',
  'packages/core/test/txn/model-server.ts',
  'packages/simulator/src/consensus/storage-model.ts',
  'packages/simulator/src/consensus/safety-checker.ts',
  'packages/simulator/src/invariants/',
  'packages/simulator/src/race/race-checker.ts',
  'tests/faults/history.ts',
  'tests/faults/operators/disk-ledger.ts',
  'tests/faults/oracle.ts',
  'tests/faults/transaction-log.ts',
  'tests/faults/watch-model.ts',
  'tests/integration/tree-digest.ts',
  'tests/support/ensemble-history.ts',
]

const HARMLESS = [
  // Constants.
  /^([A-Z][A-Z_\d]+|\w*(Op|Mode|Type|Code|Field|Filter|State)|Perm|Xid)$/,
  // Codecs, and the parts of zxids, paths and errors.
  /^((read|write)[A-Z]\w*|Byte(Reader|Writer)|LogCursor|parseQueueRead|hexText|epochOf|counterOf|isEpochStart|parentPath|isZooKeeperError)$/,
  // `cli-diagnosis-checker.ts` checks its verdicts.
  /^SyncJudge$/,
]

/** Test helpers of a package wrap its code, so they count as the product. */
function isProduct(file: string, specifier: string): boolean {
  if (!specifier.startsWith('.')) return specifier.startsWith('@tskeeper/')
  const path = posix.join(file, '..', specifier)
  return /^packages\/(?!simulator\/)/.test(path) && !MODELS.includes(path)
}

function importedRules(file: string, text: string): string[] {
  return [...text.matchAll(/^(?:import|export) (?!type )(\{[^}]*\}|[^'\n]+) from '([^']+)'/gm)]
    .filter(([, , specifier = '']) => isProduct(file, specifier))
    .flatMap(([, names = '']) => names.replace(/[{}]/g, '').split(','))
    .map((name) => name.trim())
    .filter((name) => name !== '' && !name.startsWith('type ') && !HARMLESS.some((pattern) => pattern.test(name)))
}

const files = repositoryFiles()
const textOf = (file: string): string => readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8')

test.each(MODELS)('%s imports no rule from the product', (model) => {
  const own = files.filter((file) => file.startsWith(model))
  expect(own).not.toEqual([])
  expect(own.flatMap((file) => importedRules(file, textOf(file)).map((name) => `${file} imports ${name}`))).toEqual([])
})

test('an imported rule is noticed, also behind a helper or a namespace', () => {
  const text = `import { Op, type Stat,\n validatePath } from '@tskeeper/protocol/server'
import { isAllowedByAcl } from '../../src/acl/acl-check.ts'
import type { Identity } from '../../src/acl/auth-id.ts'
import * as core from '@tskeeper/core'
import { parentOf } from '../tree/tree-model.ts'
import { schemes } from './workbench.ts'`
  expect(importedRules('packages/core/test/txn/model-server.ts', text)).toEqual([
    'validatePath',
    'isAllowedByAcl',
    '* as core',
    'schemes',
  ])
})

test("the simulator and the fault tests never ask a server's configuration what a quorum is", () => {
  const judges = files.filter((file) => /^(packages\/simulator\/src|tests\/faults)\/.*\.ts$/.test(file))
  expect(judges.filter((file) => textOf(file).includes('.containsQuorum('))).toEqual([])
})
