// The parts of the client that exist for the recipes, and are not in its manual.

import { internalChecks as checks } from '@tskeeper/client'

export { checks }
export const expectingErrors: typeof checks.expectingErrors = checks.expectingErrors
/** The description of the recipes' nodes, which `tskeeper locks` and the console share. */
export const layouts: typeof checks.layouts = checks.layouts
/** The index of a queue and the choice of its jobs, which the servers share. */
export const queues: typeof checks.queues = checks.queues
/** Returns the client's logger, guarded against exceptions. Recipes must log only through it. */
export const loggerOf: typeof checks.loggerOf = checks.loggerOf
