// All planted bugs, which test the simulator's checks. Each one replaces methods at run time, so the server's code knows nothing
// of them.

import { AVAILABILITY_MUTANTS } from './availability.ts'
import { BROADCAST_MUTANTS } from './broadcast.ts'
import { CLIENT_MUTANTS } from './clients.ts'
import { CONFIG_FILE_MUTANTS } from './config-files.ts'
import { CORRUPTION_MUTANTS } from './corruption.ts'
import { DELIVERY_ORDER_MUTANTS } from './delivery-order.ts'
import { DISASTER_MUTANTS } from './disasters.ts'
import { DISCOVERY_MUTANTS } from './discovery.ts'
import { EDGE_CASE_MUTANTS } from './edge-cases.ts'
import { ELECTION_MUTANTS } from './elections.ts'
import { FAILOVER_MUTANTS } from './failover.ts'
import { KEEPER_EXTENSION_MUTANTS } from './keeper-extensions.ts'
import { LEARNER_SYNC_MUTANTS } from './learner-sync.ts'
import { LEASE_MUTANTS } from './leases.ts'
import type { Mutant } from './mutant.ts'
import { NEIGHBOUR_MUTANTS } from './neighbours.ts'
import { OPERATOR_MUTANTS } from './operator-actions.ts'
import { OVERLOAD_MUTANTS } from './overload.ts'
import { PARTITION_MUTANTS } from './partitions.ts'
import { RECIPE_MUTANTS } from './recipes.ts'
import { REPLAY_MUTANTS } from './replay.ts'
import { RETRY_MUTANTS } from './retries.ts'
import { ROAMING_CLIENT_MUTANTS } from './roaming-clients.ts'
import { SESSION_IDLE_TIME_MUTANTS } from './session-idle-times.ts'
import { STATUS_AND_BACKUP_MUTANTS } from './status-and-backup.ts'
import { THREAD_MUTANTS } from './threads.ts'
import { TIME_SLICING_MUTANTS } from './time-slicing.ts'
import { UNCOMMITTED_WRITE_MUTANTS } from './uncommitted-writes.ts'
import { WATCH_MUTANTS } from './watches.ts'

export const MUTANTS: readonly Mutant[] = [
  ...DISCOVERY_MUTANTS,
  ...LEARNER_SYNC_MUTANTS,
  ...BROADCAST_MUTANTS,
  ...CLIENT_MUTANTS,
  ...PARTITION_MUTANTS,
  ...FAILOVER_MUTANTS,
  ...ELECTION_MUTANTS,
  ...EDGE_CASE_MUTANTS,
  ...THREAD_MUTANTS,
  ...OPERATOR_MUTANTS,
  ...CORRUPTION_MUTANTS,
  ...DISASTER_MUTANTS,
  ...RECIPE_MUTANTS,
  ...WATCH_MUTANTS,
  ...SESSION_IDLE_TIME_MUTANTS,
  ...TIME_SLICING_MUTANTS,
  ...UNCOMMITTED_WRITE_MUTANTS,
  ...RETRY_MUTANTS,
  ...KEEPER_EXTENSION_MUTANTS,
  ...ROAMING_CLIENT_MUTANTS,
  ...STATUS_AND_BACKUP_MUTANTS,
  ...LEASE_MUTANTS,
  ...REPLAY_MUTANTS,
  ...CONFIG_FILE_MUTANTS,
  ...DELIVERY_ORDER_MUTANTS,
  ...OVERLOAD_MUTANTS,
  ...AVAILABILITY_MUTANTS,
  ...NEIGHBOUR_MUTANTS,
]
