import { nativeCrc32 } from '@tskeeper/storage/disk/native-crc32'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { spareDescriptors } from '@tskeeper/storage/disk/node-spare-descriptors'
import type { HttpNetwork } from '../http.ts'
import { processMemoryMeter } from '../process-memory.ts'
import type { OpenFiles, Random, Runtime } from '../runtime.ts'
import { lazyNodeTls } from './lazy-node-tls.ts'
import { canonicalName } from './node-dns.ts'
import { NodeFanOutWriter, NodeNetwork, socketDescriptorOf } from './node-network.ts'
import { findPackage, importPackage } from './node-packages.ts'
import { nodeThreads } from './node-threads.ts'
import { nodeClock, nodeTimers } from './node-timers.ts'
import { countOpenFiles, readOpenFilesMax } from './system-info.ts'

/** The runtime for real servers: Node's clock, timers, random numbers, sockets and files. */
export function nodeRuntime(): Runtime {
  return {
    clock: nodeClock,
    timers: nodeTimers,
    random: nodeRandom,
    network: new NodeNetwork(),
    disk: new NodeDisk(),
    http: nodeHttpWhenNeeded,
    tls: lazyNodeTls,
    threads: nodeThreads,
    findPackage,
    importPackage,
    canonicalName,
    crc32: nativeCrc32,
    memory: processMemoryMeter,
    openFiles,
    fanOut: new NodeFanOutWriter(socketDescriptorOf),
    clientThreads: async (program) => (await import('./io-thread-launcher.ts')).threadLauncher(program),
  }
}

/** Lets the server's files survive a shortage of descriptors, on systems that report their limit. */
export function keepSpareDescriptors(): void {
  if (openFiles() === null) return
  spareDescriptors.keep(() => {
    const files = openFiles()
    return files === null ? 0 : files.limit - files.count
  })
}

function openFiles(): OpenFiles | null {
  const count = countOpenFiles()
  const limit = readOpenFilesMax()
  return count === null || limit === null ? null : { count, limit }
}

/** Loads the HTTP code when a server first opens an HTTP port. */
const nodeHttpWhenNeeded: HttpNetwork = {
  listen: async (options, handle) => (await import('./node-http.ts')).nodeHttp.listen(options, handle),
}

/** `next` and `below` are for jitter and hash seeds. Secrets must come from `secretBytes`. */
const nodeRandom: Random = {
  next: () => Math.random(),
  below: (limit: number) => Math.floor(Math.random() * limit),
  secretBytes: (count: number) => process.getBuiltinModule('node:crypto').randomBytes(count),
}
