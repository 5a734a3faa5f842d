// Parses the reply to the four-letter word `srvr`, from Apache's servers or ours:
//
//   Zookeeper version: 3.9.3-c26634f34490bb0ea7a09cc51e05ede3b4e320ee, built on 2024-10-17 23:21 UTC
//   Latency min/avg/max: 0/0.5278/10
//   Received: 37
//   Sent: 36
//   Connections: 1
//   Outstanding: 0
//   Zxid: 0x100000002
//   Mode: leader
//   Node count: 5

import type { MemberReport } from './api.ts'

export type SrvrAnswer =
  | { readonly kind: 'report'; readonly report: Omit<MemberReport, 'lag'> }
  /** Only our ensemble members give a reason. */
  | { readonly kind: 'not serving'; readonly reason?: string | undefined }
  /** The server's whitelist excludes `srvr`. */
  | { readonly kind: 'refused' }
  | { readonly kind: 'foreign' }

export function parseSrvrAnswer(text: string): SrvrAnswer {
  if (text.includes('not currently serving requests'))
    return { kind: 'not serving', reason: /^Server \d+ \P{Cc}*$/mu.exec(text)?.[0] }
  if (text.includes('not in the whitelist')) return { kind: 'refused' }
  const field = (name: string): string => new RegExp(`^${name}: (.*)$`, 'm').exec(text)?.[1]?.trim() ?? ''
  const mode = field('Mode')
  const zxid = Number(field('Zxid'))
  if (mode === '' || !Number.isSafeInteger(zxid)) return { kind: 'foreign' }
  const [min = 0, average = 0, max = 0] = field('Latency min/avg/max').split('/').map(count)
  return {
    kind: 'report',
    report: {
      software: softwareName(field('Zookeeper version')),
      mode,
      zxid,
      latencyMs: { min, average, max },
      connections: count(field('Connections')),
      outstanding: count(field('Outstanding')),
      nodeCount: count(field('Node count')),
    },
  }
}

/** From `3.9.5-tskeeper.0.12.0, built on ...` to `tskeeper 0.12.0`; from `3.9.3-c26634f, built on ...` to `ZooKeeper 3.9.3`. */
export function softwareName(version: string): string {
  const [release = '', build = ''] = (version.split(',')[0] ?? '').split(/-(.*)/)
  return build.startsWith('tskeeper.') ? build.replace('.', ' ') : `ZooKeeper ${release}`
}

function count(text: string): number {
  const value = Number(text)
  return Number.isFinite(value) ? value : 0
}

/** Whether the admin replies of this software, as `softwareName` names it, have the fields that we read. Any other counts as Apache's. */
export function isSupportedRelease(software: string): boolean {
  return /^tskeeper (?!0\.(\d|10)\.)/.test(software)
}
