// Reads the nodes of a recipe without stalling a server. The caller supplies the reads, so the command uses a session and the console the
// server's own tree. The reads are not atomic.

export interface RecipeNodeSource {
  /** The names of the children; none if the node is missing. Null if they may not be listed, or are too many. */
  list(path: string): Promise<readonly string[] | null>
  /** Reads a node, or returns null if it is missing. `textLengthMax` is passed on to `displayTextOfNodeData`. */
  node(path: string, textLengthMax?: number): Promise<RecipeNodeInfo | 'unreadable' | null>
  /** Yields to the event loop, so that other work can run. */
  pause(): Promise<void>
}

export interface RecipeNodeInfo {
  readonly czxid: bigint
  readonly pzxid: bigint
  readonly ctimeMs: number
  /** The owner of an ephemeral node, in hex. */
  readonly session: string | null
  readonly childCount: number
  /** The start of the data, for display. */
  readonly text: string
}

export const NAME_LENGTH_MAX = 200
/** The largest node data that is read as a display name. Without a limit, 10,000 waiters could have a megabyte each. */
export const DATA_BYTES_MAX = 4096
/** The maximum number of concurrent reads. */
const CONCURRENT_READS_MAX = 64
/** Names that are parsed between two pauses: about a millisecond of work. */
const SLICE_NAMES = 1000

/** Extracts the display `text` from a node's data. `read` returns the data, and `decode` is a lenient UTF-8 decoder. */
export async function displayTextOfNodeData(
  length: number,
  read: () => Promise<Uint8Array | null> | Uint8Array | null,
  decode: (bytes: Uint8Array) => string,
  lengthMax: number = NAME_LENGTH_MAX,
): Promise<string> {
  if (length > DATA_BYTES_MAX) return `(${length} bytes)`
  const data = length === 0 ? null : await read()
  const text = data === null ? '' : decode(data)
  return text.length > lengthMax ? `${text.slice(0, lengthMax).replace(/\p{Cs}$/u, '')}…` : text
}

export abstract class RecipeReader<Source extends RecipeNodeSource = RecipeNodeSource> {
  protected readonly source: Source
  protected readonly listedMax: number

  /** `listedMax` is the maximum length of each list in a result: holders, waiters, and the jobs of each state. */
  constructor(source: Source, listedMax: number) {
    this.source = source
    this.listedMax = listedMax
  }

  protected async facts(path: string, textLengthMax?: number): Promise<RecipeNodeInfo | null> {
    const node = await this.source.node(path, textLengthMax)
    return node === 'unreadable' ? null : node
  }

  protected async childCount(path: string): Promise<number | null> {
    const node = await this.source.node(path)
    return node === 'unreadable' ? null : (node?.childCount ?? 0)
  }

  protected async parsed<From, To>(items: readonly From[], parse: (item: From) => To | null): Promise<To[]> {
    const results: To[] = []
    for (const [index, item] of items.entries()) {
      if (index > 0 && index % SLICE_NAMES === 0) await this.source.pause()
      const result = parse(item)
      if (result !== null) results.push(result)
    }
    return results
  }

  protected async inWindows<From, To>(items: readonly From[], read: (item: From) => Promise<To>): Promise<To[]> {
    const results: To[] = []
    for (let start = 0; start < items.length; start += CONCURRENT_READS_MAX) {
      if (start > 0) await this.source.pause()
      results.push(...(await Promise.all(items.slice(start, start + CONCURRENT_READS_MAX).map(read))))
    }
    return results
  }
}
