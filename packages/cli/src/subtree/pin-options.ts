// Which ACL changes of a command pin a container: only that of the node that the user has named.

import { internalChecks } from '@tskeeper/client'

/** Options of `setAcl` for a copy, a descendant or a temporary change, which must leave the node's children as they are. */
export const WITHOUT_PIN: object = { [internalChecks.WITHOUT_PINS_OPTION]: true }

/** Options of `setAcl` for the node that the user has named. The command prints the warning about a refused pin. */
export function withPin(context: { warn(line: string): void }): object {
  return { [internalChecks.REFUSED_PIN_OPTION]: (warning: string) => context.warn(`Warning: ${warning}`) }
}
