// The nodes of the recipes: their names, directories and order. The recipes write by this description, and `tskeeper locks` and the
// console read by it. It is in this package because both client and server need it.

export * from './queue.ts'
export * from './queue-reply.ts'
export * from './queue-settings.ts'
export * from './schedule.ts'
export * from './sequence.ts'
export * from './wait-queue.ts'
