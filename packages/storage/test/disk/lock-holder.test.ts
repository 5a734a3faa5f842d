import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import {
  currentProcessHolder,
  describeHolder,
  formatHolder,
  isRunning,
  type LockHolder,
  parseHolder,
} from '../../src/disk/lock-holder.ts'

const FILE = 12

function holder(changes: Partial<LockHolder> = {}): LockHolder {
  return { ...currentProcessHolder(FILE, ''), ...changes }
}

test('the current process counts as running', () => {
  expect(isRunning(holder(), FILE)).toBe('yes')
  expect(parseHolder(formatHolder(holder()))).toEqual(holder())
})

test('an exited process does not count as running, even if its id was reused', () => {
  const { pid } = spawnSync(process.execPath, ['-e', ''])
  expect(isRunning(holder({ process: pid }), FILE)).toBe('no')
  if (holder().startTicks !== null) expect(isRunning(holder({ startTicks: '1' }), FILE)).toBe('no')
})

test('a process from before a reboot does not count as running', () => {
  expect(isRunning(holder({ boot: 'the one before' }), FILE)).toBe('no')
})

test('the state of a process in another container or on another machine is unknown', () => {
  expect(isRunning(holder({ processNamespace: 'pid:[1]' }), FILE)).toBe('unknown')
  expect(isRunning(holder({ boot: 'its own', host: 'another.example' }), FILE)).toBe('unknown')
})

test('the holder named in a copied lock file does not count as running', () => {
  expect(isRunning(holder(), FILE + 1)).toBe('no')
})

test('the description of a lock holder has its process id, its host and the text that it supplied', () => {
  expect(describeHolder(holder({ process: 7, host: 'a', about: 'clients on port 1' }))).toBe('process 7 on a, clients on port 1')
  expect(describeHolder(holder({ process: 7, host: 'a' }))).toBe('process 7 on a')
  expect(describeHolder(null)).toBe('a server that has just started')
})
