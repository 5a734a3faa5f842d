// Tells from its nodes what a recipe is doing, for the commands and the console.

import type { LineState, PartitionerState } from './line-state.ts'
import type { QueueState } from './queue-state.ts'

export * from './line-state.ts'
export * from './queue-state.ts'
export { displayTextOfNodeData, type RecipeNodeInfo, type RecipeNodeSource } from './recipe-reader.ts'

export type RecipeState = LineState | PartitionerState | QueueState
