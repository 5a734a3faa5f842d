// The fault tests restore backups while clients write. Checks which writes count as lost: not those that a restore removes, but
// all others.

import { expect, test } from 'vitest'
import { RestoredHistory } from '../../faults/operators/restored-history.ts'
import { EnsembleHistory } from '../../support/ensemble-history.ts'

function write(history: EnsembleHistory, path: string, zxid: number | null): void {
  const operation = history.record(0, 'create', path, '')
  if (zxid !== null) history.acknowledged(operation, zxid)
}

function pathsOf(history: RestoredHistory): string[] {
  return history.current().operations.map(({ path }) => path)
}

test('after a restore, the checker counts the writes in the backup, later writes, and unanswered ones', () => {
  const recorded = new EnsembleHistory()
  const history = new RestoredHistory(recorded)
  write(recorded, '/in-the-backup', 1)
  const backup = history.backUp(new Uint8Array())
  write(recorded, '/undone', 2)
  write(recorded, '/unknown', null)
  history.restored(backup, 10)
  write(recorded, '/after-the-restore', 11)
  expect(pathsOf(history)).toEqual(['/in-the-backup', '/unknown', '/after-the-restore'])
})

test('an older backup can be restored after a newer one', () => {
  const recorded = new EnsembleHistory()
  const history = new RestoredHistory(recorded)
  write(recorded, '/first', 1)
  const first = history.backUp(new Uint8Array())
  write(recorded, '/second', 2)
  const second = history.backUp(new Uint8Array())
  history.restored(second, 10)
  expect(pathsOf(history)).toEqual(['/first', '/second'])
  history.restored(first, 20)
  expect(pathsOf(history)).toEqual(['/first'])
  expect(history.acknowledgedZxid).toBe(20)
})
