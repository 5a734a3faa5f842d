import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import {
  currentProcessAsLockHolder,
  describeLockHolder,
  type LockHolder,
  lockHolderLiveness,
  parseLockHolder,
  serializeLockHolder,
} from '../../src/disk/lock-holder.ts'

const FILE = 12

function holder(changes: Partial<LockHolder> = {}): LockHolder {
  return { ...currentProcessAsLockHolder(FILE, ''), ...changes }
}

test('the current process counts as running', () => {
  expect(lockHolderLiveness(holder(), FILE)).toBe('yes')
  expect(parseLockHolder(serializeLockHolder(holder()))).toEqual(holder())
})

test('an exited process does not count as running, even if its id was reused', () => {
  const { pid } = spawnSync(process.execPath, ['-e', ''])
  expect(lockHolderLiveness(holder({ process: pid }), FILE)).toBe('no')
  if (holder().startTicks !== null) expect(lockHolderLiveness(holder({ startTicks: '1' }), FILE)).toBe('no')
})

test('a process from before a reboot does not count as running', () => {
  expect(lockHolderLiveness(holder({ boot: 'the one before' }), FILE)).toBe('no')
})

test('the state of a process in another container or on another machine is unknown', () => {
  expect(lockHolderLiveness(holder({ processNamespace: 'pid:[1]' }), FILE)).toBe('unknown')
  expect(lockHolderLiveness(holder({ boot: 'its own', host: 'another.example' }), FILE)).toBe('unknown')
})

test('the holder named in a copied lock file does not count as running', () => {
  expect(lockHolderLiveness(holder(), FILE + 1)).toBe('no')
})

test('the description of a lock holder has its process id, its host and the text that it supplied', () => {
  expect(describeLockHolder(holder({ process: 7, host: 'a', about: 'clients on port 1' }))).toBe(
    'process 7 on a, clients on port 1',
  )
  expect(describeLockHolder(holder({ process: 7, host: 'a' }))).toBe('process 7 on a')
  expect(describeLockHolder(null)).toBe('a server that has just started')
})
