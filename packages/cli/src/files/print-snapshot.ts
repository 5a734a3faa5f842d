// bin/zkSnapShotToolkit.sh: prints every node of a snapshot in the same format and order as Apache's tool, since scripts parse
// it. Apache's tool never loads the digest that follows the sessions, so its digest line is omitted here, too.

import { javaDateText } from '@tskeeper/history/java-date'
import { numberAt } from '@tskeeper/protocol/basics'
import { BufferedOutput } from '../command/buffered-output.ts'
import { EXIT_INVALID_INVOCATION } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { encodeBase64 } from '../text/json-values.ts'
import { JAVA_HASH_MAP_CAPACITY, javaHashOrder, javaLongHash } from './java-hash-order.ts'
import { readSnapshot, unreadableFileMessage } from './snapshot-file.ts'
import { ROOT_NODE_INDEX, type SnapshotTree, walkSnapshot } from './snapshot-tree.ts'

const USAGE = `USAGE: SnapshotFormatter [-d|-json] snapshot_file
       -d dump the data for each znode
       -json dump znode info in json format
`
/** Inode numbers in the JSON output start after this one. `ncdu` uses them to distinguish files. */
const INODE_BASE = 1000
/** The minimum number of hexadecimal digits of a long. */
const HEX_DIGITS = 14

export async function runSnapshotPrint(args: readonly string[], environment: Environment): Promise<number> {
  // Accept `--json` at any position, like the other commands and unlike Apache's tool.
  const words = [...(args.includes('--json') ? ['-json'] : []), ...args.filter((word) => word !== '--json')]
  const flags = words.slice(0, -1)
  const file = words.at(-1)
  const isFlag = (word: string): boolean => word === '-d' || word === '-json'
  if (file === undefined || isFlag(file) || !flags.every(isFlag)) return refuse(USAGE, environment)
  const complaint = unreadableFileMessage(file, environment)
  if (complaint !== null) return refuse(`${complaint}\n`, environment)
  const hasData = flags.includes('-d')
  const isJson = flags.includes('-json')
  if (hasData && isJson) return refuse('Cannot specify both data dump (-d) and json mode (-json) in same call\n', environment)
  const detail = isJson ? 'sizes' : hasData ? 'data' : 'stats'
  const { tree, file: snapshot } = await readSnapshot(file, detail, environment)
  const output = new BufferedOutput(environment)
  if (isJson) printJson(tree, output)
  else printDetails(tree, snapshot.zxid, hasData, output)
  output.flush()
  return 0
}

function refuse(text: string, environment: Environment): number {
  environment.error(text)
  return EXIT_INVALID_INVOCATION
}

function printDetails(tree: SnapshotTree, fileZxid: number, hasData: boolean, output: BufferedOutput): void {
  let lastZxid = fileZxid
  // The root counts twice, because Apache's tree stores it under two paths.
  output.write(`ZNode Details (count=${tree.nodeCount + 1}):\n`)
  walkSnapshot(tree, ROOT_NODE_INDEX, '/', {
    enter(node, path) {
      const stat = tree.stat(node)
      const data = hasData ? `data = ${encodeBase64(tree.data(node))}` : `dataLength = ${tree.dataLength(node)}`
      output.write(`----\n${path}\n${statText(stat)}  ${data}\n`)
      lastZxid = Math.max(lastZxid, numberAt(stat, 8), numberAt(stat, 52))
      return true
    },
  })
  output.write('----\nSession Details (sid, timeout, ephemeralCount):\n')
  const { sessions } = tree
  for (const index of javaHashOrder(
    Int32Array.from(sessions, ({ id }) => javaLongHash(id)),
    JAVA_HASH_MAP_CAPACITY,
  )) {
    const session = sessions[index]
    if (session === undefined) continue
    const id = BigInt.asUintN(64, session.id).toString(16).padStart(HEX_DIGITS, '0')
    output.write(`0x${id}, ${session.timeoutMs}, ${tree.ownedCounts.get(session.id) ?? 0}\n`)
  }
  output.write(`----\nLast zxid: 0x${lastZxid < 0 ? 'f'.repeat(16) : lastZxid.toString(16)}\n`)
}

// long czxid, mzxid, ctime, mtime | int version, cversion, aversion | long owner, pzxid
function statText(stat: DataView): string {
  return `  cZxid = ${hexAt(stat, 0)}
  ctime = ${javaDateText(numberAt(stat, 16))}
  mZxid = ${hexAt(stat, 8)}
  mtime = ${javaDateText(numberAt(stat, 24))}
  pZxid = ${hexAt(stat, 52)}
  cversion = ${stat.getInt32(36)}
  dataVersion = ${stat.getInt32(32)}
  aclVersion = ${stat.getInt32(40)}
  ephemeralOwner = ${hexAt(stat, 44)}
`
}

function hexAt(stat: DataView, at: number): string {
  const high = stat.getUint32(at).toString(16)
  const low = stat.getUint32(at + 4).toString(16)
  return `0x${high.padStart(HEX_DIGITS - 8, '0')}${low.padStart(8, '0')}`
}

/** Prints the format that `ncdu -f` reads: a node with children is an array of the node and its children. */
function printJson(tree: SnapshotTree, output: BufferedOutput): void {
  let inode = INODE_BASE
  output.write(`[1,0,{"progname":"SnapshotFormatter.java","progver":"0.01","timestamp":${Date.now()}}`)
  walkSnapshot(tree, ROOT_NODE_INDEX, '/', {
    enter(node) {
      const name = JSON.stringify(node === ROOT_NODE_INDEX ? '/' : tree.name(node))
      const length = tree.dataLength(node)
      const opening = tree.hasChildren(node) ? ',[' : ','
      output.write(`${opening}{"name":${name},"asize":${length},"dsize":${length},"dev":0,"ino":${++inode}}`)
      return true
    },
    leave: () => output.write(']'),
  })
  output.write(']')
}
