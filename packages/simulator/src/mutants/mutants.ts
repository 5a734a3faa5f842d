// All planted bugs, which test the simulator's checks. Each one replaces methods at run time, so the server's code knows nothing
// of them.

import { AVAILABILITY } from './availability.ts'
import { BROADCAST } from './broadcast.ts'
import { CLIENTS } from './clients.ts'
import { CONFIG_FILES } from './config-files.ts'
import { CORRUPTION_MUTANTS } from './corruption.ts'
import { DELIVERY } from './delivery.ts'
import { DISASTERS } from './disasters.ts'
import { DISCOVERY } from './discovery.ts'
import { ELECTIONS } from './elections.ts'
import { KEEPER } from './keeper.ts'
import { LEADER_CHANGES } from './leader-changes.ts'
import { LEADERSHIP } from './leadership.ts'
import { LEASES } from './leases.ts'
import type { Mutant } from './mutant.ts'
import { OPERATORS } from './operators.ts'
import { OVERLOAD } from './overload.ts'
import { RECIPES } from './recipes.ts'
import { REPLAY } from './replay.ts'
import { RETRIES } from './retries.ts'
import { ROAMING } from './roaming.ts'
import { SILENCE } from './silence.ts'
import { SLICES } from './slices.ts'
import { SYNCHRONISATION } from './synchronisation.ts'
import { THREADS } from './threads.ts'
import { TOOLS } from './tools.ts'
import { UNCOMMITTED } from './uncommitted.ts'
import { UNUSUAL } from './unusual.ts'
import { WATCHES } from './watches.ts'

export const MUTANTS: readonly Mutant[] = [
  ...DISCOVERY,
  ...SYNCHRONISATION,
  ...BROADCAST,
  ...CLIENTS,
  ...LEADERSHIP,
  ...LEADER_CHANGES,
  ...ELECTIONS,
  ...UNUSUAL,
  ...THREADS,
  ...OPERATORS,
  ...CORRUPTION_MUTANTS,
  ...DISASTERS,
  ...RECIPES,
  ...WATCHES,
  ...SILENCE,
  ...SLICES,
  ...UNCOMMITTED,
  ...RETRIES,
  ...KEEPER,
  ...ROAMING,
  ...TOOLS,
  ...LEASES,
  ...REPLAY,
  ...CONFIG_FILES,
  ...DELIVERY,
  ...OVERLOAD,
  ...AVAILABILITY,
]
