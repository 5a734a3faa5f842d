// A raw client for ClickHouse Keeper's extensions. Like ClickHouse, it decodes each part of a reply by the request that it sent.

import type { ByteReader, ByteWriter } from '@tskeeper/protocol'
import type { RawClient, RawReply } from './raw-client.ts'
import { openAcl, type RawAcl, type RawStat, readStat, readStrings, readText, readVector, writeAcl } from './raw-records.ts'

/** A request, alone or as a part. */
export interface KeeperPart {
  readonly type: number
  readonly write: (out: ByteWriter) => void
  readonly read?: (input: ByteReader) => Partial<KeeperResult>
}

export interface KeeperResult {
  readonly code: number
  /** The type in the header of a part. */
  readonly type?: number
  readonly path?: string
  readonly text?: string
  readonly stat?: RawStat
  readonly names?: string[]
  readonly stats?: RawStat[]
  readonly texts?: string[]
}

export interface ListOptions {
  /** 0: all children, 1: persistent ones, 2: ephemeral ones. */
  readonly filter?: number
  readonly watch?: boolean
}

const STAT_FIELDS = [
  'czxid',
  'mzxid',
  'ctime',
  'mtime',
  'version',
  'cversion',
  'aversion',
  'ephemeralOwner',
  'dataLength',
  'numChildren',
  'pzxid',
] as const
const INT_FIELDS = ['version', 'cversion', 'aversion', 'dataLength', 'numChildren']

function part(type: number, path: string, rest: (out: ByteWriter) => void, read?: KeeperPart['read']): KeeperPart {
  const write = (out: ByteWriter): void => {
    out.writeString(path)
    rest(out)
  }
  return { type, write, ...(read && { read }) }
}

const versioned =
  (type: number) =>
  (path: string, version = -1): KeeperPart =>
    part(type, path, (out) => out.writeInt(version))

const creating =
  (type: number) =>
  (path: string, text = '', flags = 0, acl: readonly RawAcl[] = openAcl): KeeperPart => {
    const rest = (out: ByteWriter): void => {
      out.writeString(text)
      writeAcl(out, acl)
      out.writeInt(flags)
    }
    return part(type, path, rest, (input) => ({ path: readText(input) }))
  }

const readData = (input: ByteReader): string => input.readString() ?? ''
const readList = (input: ByteReader) => ({ names: readStrings(input), stat: readStat(input) })
const writeBytes =
  (...values: (number | boolean)[]) =>
  (out: ByteWriter) =>
    out.writeBytes(Uint8Array.from(values, Number))

export const keeperOps = {
  create: creating(1),
  createIfNotExists: creating(502),
  delete: versioned(2),
  tryRemove: versioned(505),
  check: versioned(13),
  checkNotExists: versioned(501),
  set(path: string, text: string, version = -1): KeeperPart {
    const rest = (out: ByteWriter): void => {
      out.writeString(text)
      out.writeInt(version)
    }
    return part(5, path, rest, (input) => ({ stat: readStat(input) }))
  },
  checkStat(path: string, stat: Partial<RawStat>, version = -1): KeeperPart {
    return part(504, path, (out) => {
      out.writeInt(version)
      for (const field of STAT_FIELDS)
        if (INT_FIELDS.includes(field)) out.writeInt(Number(stat[field] ?? -1))
        else out.writeLong(BigInt(stat[field] ?? -1))
    })
  },
  exists: (path: string): KeeperPart => part(3, path, writeBytes(0), (input) => ({ stat: readStat(input) })),
  get: (path: string): KeeperPart => part(4, path, writeBytes(0), (input) => ({ text: readData(input), stat: readStat(input) })),
  children: (path: string): KeeperPart => part(8, path, writeBytes(0), (input) => ({ names: readStrings(input) })),
  list: (path: string, { filter = 0, watch = false }: ListOptions = {}): KeeperPart =>
    part(500, path, writeBytes(watch, filter), readList),
  listWithData(path: string, { filter = 0, watch = false, stats = true, data = true } = {}): KeeperPart {
    return part(506, path, writeBytes(watch, filter, stats, data), (input) => ({
      ...readList(input),
      stats: readVector(input, () => readStat(input)),
      texts: readVector(input, () => readData(input)),
    }))
  },
}

export class RawKeeper {
  readonly client: RawClient
  /** The zxid in the header of the last reply. */
  zxid = 0

  constructor(client: RawClient) {
    this.client = client
  }

  /** Reads the feature flags as hexadecimal digits, which turns the extensions on. Null if the server announces none. */
  async flags(): Promise<string | null> {
    const { err, body } = await this.client.request(4, keeperOps.get('/keeper/feature_flags').write)
    return err === 0 ? Buffer.from(body.readBuffer() ?? []).toString('hex') : null
  }

  async ask({ type, write, read }: KeeperPart): Promise<KeeperResult> {
    return this.decode(
      await this.client.request(type, write),
      (body) => ({ code: 0, ...read?.(body) }),
      (code) => ({ code }),
    )
  }

  /** The results of the parts, or the error of the whole request. */
  multi(...parts: KeeperPart[]): Promise<KeeperResult[] | number> {
    return this.askAll(14, parts)
  }

  multiRead(parts: readonly KeeperPart[]): Promise<KeeperResult[] | number> {
    return this.askAll(22, parts)
  }

  private async askAll(op: number, parts: readonly KeeperPart[]): Promise<KeeperResult[] | number> {
    const reply = await this.client.request(op, (out) => {
      for (const each of [...parts, null]) {
        out.writeInt(each?.type ?? -1)
        out.writeBoolean(each === null)
        out.writeInt(-1)
        each?.write(out)
      }
    })
    const readParts = (body: ByteReader): KeeperResult[] => {
      const results = parts.map(({ read }) => {
        const type = body.readInt()
        body.readBoolean() // done
        const code = body.readInt()
        if (type === -1 && body.readInt() !== code) throw new Error('the two codes of a failed part differ')
        return { type, code, ...(type !== -1 && code === 0 && read?.(body)) }
      })
      if ([body.readInt(), body.readBoolean(), body.readInt()].join() !== '-1,true,-1') throw new Error('the reply lacks its end')
      return results
    }
    return this.decode<KeeperResult[] | number>(reply, readParts, (code) => code)
  }

  private decode<T>({ err, zxid, body }: RawReply, read: (body: ByteReader) => T, failed: (code: number) => T): T {
    this.zxid = zxid
    const result = err === 0 ? read(body) : failed(err)
    if (body.remaining() > 0) throw new Error(`${body.remaining()} bytes of the reply are left over`)
    return result
  }
}
