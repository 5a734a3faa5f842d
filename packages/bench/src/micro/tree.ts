import { type ByteArea, byteAreaOf } from '@tskeeper/core'
import { type ByteReader, ByteWriter, Op, utf8Bytes } from '@tskeeper/protocol/server'
import { bench, do_not_optimize, group } from 'mitata'
import { createRequest, newDatabase, nodePath, setDataRequest, WritePath } from './write-path.ts'

const NODES = 100000
/** A step that is so large that the processor's cache does not have the next node. */
const STRIDE = 7919

/**
 * Measures how long it takes to find nodes by the bytes of their paths, to answer reads, and to carry out a write without disk
 * and sockets.
 */
export function treeBenchmarks(): void {
  const paths = Array.from({ length: NODES }, (_, index) => nodePath(index))
  const areas = paths.map((text) => byteAreaOf(utf8Bytes(text)))
  const path = filledWritePath(true, paths)
  const undigested = filledWritePath(false, paths)
  const { tree } = path.database
  const out = new ByteWriter(4096)
  let next = 0
  const anyPath = (): ByteArea => {
    next = (next + STRIDE) % NODES
    return areas[next] as ByteArea
  }

  group(`tree of ${NODES} nodes`, () => {
    bench('hash and find a path', () => {
      const { bytes, view } = anyPath()
      do_not_optimize(tree.find(view, 0, bytes.length))
    })
    bench('find a path and write its Stat', () => {
      const { bytes, view } = anyPath()
      out.reset()
      tree.nodes.writeStat(tree.find(view, 0, bytes.length), out)
      do_not_optimize(out.position)
    })
    benchSetData('prepare and apply setData', path, paths)
    benchSetData('prepare and apply setData, without digests', undigested, paths)
  })
}

function benchSetData(name: string, path: WritePath, paths: readonly string[]): void {
  const readers = paths.slice(0, 1000).map(setDataRequest)
  let next = 0
  bench(name, () => {
    next = next + 1 === readers.length ? 0 : next + 1
    path.write(Op.setData, readers[next] as ByteReader)
  })
}

function filledWritePath(isDigestEnabled: boolean, paths: readonly string[]): WritePath {
  const path = new WritePath(newDatabase(isDigestEnabled))
  for (const name of ['/app', ...paths]) path.write(Op.create, createRequest(name))
  if (path.database.find(paths[NODES - 1] as string) === 0) throw new Error('the tree of the benchmark was not built')
  return path
}
