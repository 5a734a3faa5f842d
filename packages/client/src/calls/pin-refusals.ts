// How client and recipes judge the servers' refusal of a pin.

import { isZooKeeperError, type ZooKeeperError } from '../errors.ts'

/** Awaits the create of a pin. Servers check the permission first, so `NO_AUTH` is an error only if `stat` finds no pin. */
export async function untilPinned(creating: Promise<unknown>, stat: () => Promise<object | null>): Promise<void> {
  try {
    await creating
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_AUTH') || !(await isPresent(stat()))) throw error
  }
}

/**
 * Interprets the result of `exists`. `NO_AUTH` proves that the node exists, because servers report a missing node before they check its
 * ACL.
 */
export async function isPresent(stat: Promise<object | null>): Promise<boolean> {
  try {
    return (await stat) !== null
  } catch (error) {
    if (isZooKeeperError(error, 'NO_AUTH')) return true
    throw error
  }
}

/** The remedy for a refused pin. */
export function pinAdvice({ code }: ZooKeeperError): string {
  return code === 'NO_AUTH' ? 'allow this client to create children there' : 'make room for one more child'
}
