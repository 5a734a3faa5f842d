// Which ACL changes of a command pin a container: only that of the node that the user has named.

import { REFUSED_PIN_OPTION, WITHOUT_PINS_OPTION } from '@tskeeper/client/internal/recipe-hooks'

/** Options of `setAcl` for a copy, a descendant or a temporary change, which must leave the node's children as they are. */
export const WITHOUT_PIN: object = { [WITHOUT_PINS_OPTION]: true }

/** Options of `setAcl` for the node that the user has named. The command prints the warning about a refused pin. */
export function withPin(context: { warn(line: string): void }): object {
  return { [REFUSED_PIN_OPTION]: (warning: string) => context.warn(`Warning: ${warning}`) }
}
