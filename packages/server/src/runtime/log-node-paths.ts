// Marks the node paths in a log message, so that the console can hide them from operators who may not know them.

import type { LogFields } from '@tskeeper/protocol/basics'

/** A symbol, so that loggers do not print the field. */
const NODE_PATHS = Symbol('node paths')

/** The fields for every message that contains the path of a node. */
export function namingNodes(paths: readonly string[]): LogFields {
  return { [NODE_PATHS]: paths }
}

export function namedNodes(fields: LogFields | undefined): readonly string[] {
  return (fields as { readonly [NODE_PATHS]?: readonly string[] } | undefined)?.[NODE_PATHS] ?? []
}
