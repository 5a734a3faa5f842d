import { decodeText, isZooKeeperError, type NodeValue, type ObserveOptions, type ZooKeeper } from '@tskeeper/client'
import { dataJson, type JsonValue } from '../../text/json-values.ts'
import type { CommandInvocation, CommandResult, SessionCommand, SessionCommandContext } from '../command.ts'

export const watchCommand: SessionCommand = {
  name: 'watch',
  synopsis: '[-R] [-n count] path',
  purpose:
    'Shows a node, or with -R everything at and below it, and then its changes, until Ctrl-C. If changes come in quick succession, it may show only the last.',
  options: [
    { name: 'R', help: 'watches the whole subtree' },
    { name: 'n', value: 'count', help: 'exits after this many changes' },
  ],
  wordsMin: 1,
  wordsMax: 1,
  isExtra: true,
  run: watch,
}

/** The value of a node; null if it does not exist. */
type Known = Pick<NodeValue, 'data' | 'isNull'> | null

/** Data is truncated to this many characters. */
const DATA_WIDTH = 100

async function watch(call: CommandInvocation, context: SessionCommandContext): Promise<CommandResult> {
  const changesMax = call.int('n') ?? Number.POSITIVE_INFINITY
  const view = new WatchView(context, changesMax)
  try {
    for await (const { nodes, changed, gap } of observeNodeOrTree(call, context.client, { signal: context.signal })) {
      if (gap) view.showGap()
      for (const path of [...changed].sort()) view.show(path, nodes.get(path) ?? null)
      view.endStep()
      // A closed stdout pipe ends `watch` if it is the only command. In a script it continues, because later lines expect it to block.
      const { environment, isSingleCommand } = context
      if (view.isOver || (isSingleCommand ? environment.isOutClosed?.() : environment.outFailure?.())) break
    }
  } catch (error) {
    // Ctrl-C is the normal way to end this command.
    if (!isZooKeeperError(error, 'ABORTED') && !context.signal.aborted) throw error
  }
  return { json: null }
}

/** Observes a single node as a tree of at most one node. */
export async function* observeNodeOrTree(
  call: CommandInvocation,
  client: ZooKeeper,
  { signal, resume = true }: ObserveOptions & { readonly signal: AbortSignal },
): AsyncGenerator<{ nodes: ReadonlyMap<string, NonNullable<Known>>; changed: readonly string[]; gap: boolean }> {
  const { path } = call
  if (call.has('R')) return yield* client.observeTree(path, { signal })
  for await (const { value, gap } of client.observe(path, { signal, resume }))
    yield { nodes: new Map(value === null ? [] : [[path, value]]), changed: [path], gap }
}

/** Prints each node with a mark: `=` for its initial state, then `+` created, `~` changed and `-` deleted. */
class WatchView {
  private readonly context: SessionCommandContext
  private readonly changesMax: number
  private readonly known = new Set<string>()
  private isFirstStep = true
  private changes = 0

  constructor(context: SessionCommandContext, changesMax: number) {
    this.context = context
    this.changesMax = changesMax
  }

  /** Whether the requested number of changes has been shown. */
  get isOver(): boolean {
    return this.changes >= this.changesMax
  }

  show(path: string, value: Known): void {
    const wasKnown = this.known.has(path)
    if (value === null) this.known.delete(path)
    else this.known.add(path)
    if (this.isOver || (value === null && !wasKnown && !this.isFirstStep)) return
    if (!this.isFirstStep) this.changes++
    const sign = this.sign(wasKnown, value)
    const json = { type: sign.word, path, ...(value === null ? {} : dataJson(value)) }
    this.print(json, `${sign.mark} ${path}${describe(value)}`, sign.colour)
  }

  /** Reports that values may have been skipped, after rapid changes or a lost connection. The client does not say which. */
  showGap(): void {
    if (!this.isFirstStep) this.print({ type: 'gap' }, '? values may have been skipped', '33')
  }

  endStep(): void {
    this.isFirstStep = false
  }

  private sign(wasKnown: boolean, value: Known): { readonly mark: string; readonly word: string; readonly colour: string } {
    if (value === null) return { mark: '-', word: this.isFirstStep ? 'missing' : 'deleted', colour: '31' }
    if (this.isFirstStep) return { mark: '=', word: 'present', colour: '0' }
    return wasKnown ? { mark: '~', word: 'changed', colour: '33' } : { mark: '+', word: 'created', colour: '32' }
  }

  private print(json: JsonValue, text: string, colour: string): void {
    const time = new Date()
    if (this.context.isJson) {
      this.context.print(JSON.stringify({ timeMs: time.getTime(), ...(json as object) }))
      return
    }
    const clock = time.toTimeString().slice(0, 8)
    const paint = (displayed: string): string =>
      `\u001b[2m${clock}\u001b[22m \u001b[${colour}m${displayed.slice(clock.length + 1, -1)}\u001b[0m\n`
    this.context.print(`${clock} ${text}`, this.context.hasColour ? paint : undefined)
  }
}

function describe(value: Known): string {
  if (value === null) return ''
  if (value.isNull) return ' null'
  const text = JSON.stringify(decodeText(value.data))
  return text.length > DATA_WIDTH ? ` ${text.slice(0, DATA_WIDTH)}...` : ` ${text}`
}
