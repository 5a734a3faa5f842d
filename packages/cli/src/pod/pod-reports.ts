// Queries the state of other pods, and answers their queries while this pod has no server yet.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { membershipLines, parseMembershipText } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import { type AdminConnector, sendAdminCommand } from '../connect/admin-client.ts'
import type { PodReport } from './membership-decisions.ts'
import { type PodSettings, podHostName } from './pod-settings.ts'

const TIMEOUT_MS = 3000
/** Plain HTTP without credentials, which is enough to query other pods. */
const PLAIN: AdminConnector = { secure: () => Promise.resolve(null), authorization: () => 'ip' }

/** Tells other pods that this pod's disk is empty, until the result is disposed. Health probes fail meanwhile. */
export async function serveEmptyDiskReport(pod: PodSettings): Promise<AsyncDisposable> {
  const server = createServer(({ url }, response) => {
    response.writeHead(url === '/health/member' ? 200 : 503, { 'content-type': 'application/json' })
    response.end(JSON.stringify({ empty_disk_of: podHostName(pod, pod.id) }))
  })
  await once(server.listen(pod.adminPort), 'listening')
  return {
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections()
      await once(server, 'close')
    },
  }
}

/** Queries the pods in parallel, and omits those that do not answer. */
export async function fetchPodReports(pod: PodSettings, ids: readonly number[]): Promise<readonly PodReport[]> {
  return (await Promise.all(ids.map((id) => readReport(pod, id)))).filter((report) => report !== null)
}

async function readReport(pod: PodSettings, id: number): Promise<PodReport | null> {
  const origin = `http://${id === pod.id ? '127.0.0.1' : podHostName(pod, id)}:${pod.adminPort}`
  try {
    const timeout = AbortSignal.timeout(TIMEOUT_MS)
    const { fields } = await sendAdminCommand(new URL('/health', origin), 'member', PLAIN, null, timeout)
    return parsePodReport(pod, id, fields)
  } catch (error) {
    // The pod is not running yet, or has no address.
    if (error instanceof CommandError) return null
    throw error
  }
}

/** Returns null if the wrong server answered: a cached DNS entry may point to another pod that now has the address. */
export function parsePodReport(pod: PodSettings, id: number, fields: Readonly<Record<string, unknown>>): PodReport | null {
  if (fields['empty_disk_of'] === podHostName(pod, id))
    return { id, isServing: false, intent: 'stay', tree: null, version: 0, voters: [], podVoters: [], lines: [] }
  const { server_id: serverId, membership: text, reason, intent, tree } = fields
  if (serverId !== id || typeof text !== 'string') return null
  const membership = parseMembershipText(text, true)
  const voters = [...membership.members.values()].filter(({ role }) => role === 'participant')
  const podVoters = voters.filter((voter) => voter.addresses.some(({ host }) => host === podHostName(pod, voter.id)))
  if (id !== pod.id && podVoters.length === 0) return null
  return {
    id,
    isServing: reason === null,
    intent: intent === 'wait' || intent === 'go' ? intent : 'stay',
    tree: tree === 'used' || tree === 'awaits restore' ? tree : null,
    version: membership.version,
    voters: voters.map((voter) => voter.id),
    podVoters: podVoters.map((voter) => voter.id),
    lines: membershipLines(membership),
  }
}
