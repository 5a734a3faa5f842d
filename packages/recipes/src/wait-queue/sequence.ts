// The numbers of sequential nodes, for programs. Unlike the functions in `layouts`, these check their arguments.

import * as checks from '@tskeeper/client/internal/argument-checks'
import * as layouts from '@tskeeper/protocol/layouts'
import { rules } from '../argument-rules.ts'

const SEQUENCE = rules.number('a number from parseSequence')

export type SequentialName = layouts.SequentialName
export const parseSequentialName: typeof layouts.parseSequentialName = layouts.parseSequentialName

/**
 * Returns the number that follows `kind` at the end of `name`, or null if there is none. `kind` is required, because
 * `lock-1234567890` could also be `lock` followed by a negative number.
 */
export function parseSequence(name: string, kind: string): number | null {
  if (typeof name !== 'string' || typeof kind !== 'string')
    checks.checkArguments('parseSequence', { name: rules.text, kind: rules.text }, [name, kind])
  return layouts.parseSequence(name, kind)
}

/**
 * Negative if `left` was assigned before `right`, positive if after, and 0 if they are equal. The difference is taken modulo
 * 2^32, so that the order continues past 2147483647.
 */
export function compareSequence(left: number, right: number): number {
  if (Number.isNaN(left - right)) checks.checkArguments('compareSequence', { left: SEQUENCE, right: SEQUENCE }, [left, right])
  return layouts.compareSequence(left, right)
}
