// Resolves a source or target: `/path` on the shell's own server, or `zk://host:port,host:port/path` on another.

import { ShellError } from '../../command/shell-error.ts'
import type { NodeRef } from '../../subtree/copy-plan.ts'
import { type CommandContext, requireValidPath } from '../command.ts'

const SCHEME = 'zk://'

/** Parses the argument, and connects to its server if necessary. */
export async function connectToNodeRef(text: string, context: CommandContext): Promise<NodeRef> {
  if (!text.startsWith(SCHEME)) return { client: context.client, path: requireValidPath(text), isHere: true, text }
  const rest = text.slice(SCHEME.length)
  const slash = rest.indexOf('/')
  const servers = slash < 0 ? rest : rest.slice(0, slash)
  if (servers === '') throw new ShellError(`${text} names no server: write zk://host:port/path`)
  const path = requireValidPath(slash < 0 ? '/' : rest.slice(slash))
  return { client: await context.connectTo(servers), path, isHere: false, text }
}

/** Throws if the target is inside the source. `verb` goes into the message, such as "copied". */
export function refuseTargetInSource(source: NodeRef, target: NodeRef, verb: string): void {
  const isInside = target.path === source.path || source.path === '/' || target.path.startsWith(`${source.path}/`)
  if (!source.isHere || !target.isHere || !isInside) return
  const message = `${target.text} is inside ${source.text}: a subtree cannot be ${verb} into itself`
  throw new ShellError(message, { code: 'BAD_ARGUMENTS', path: target.text })
}
