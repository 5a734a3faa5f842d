// Commands that describe the ensemble from this member's point of view.

import { bracketedHost, type Member, type MemberAddress, remoteAddressText } from '@tskeeper/core'
import { counterOf, epochOf, hexText } from '@tskeeper/protocol/basics'
import type { ServerView } from '../../../status/server-view.ts'
import { type Command, type CommandFields, defineCommand } from '../command.ts'
import type { JsonObject, JsonValue } from '../json-format.ts'

const ANY_ADDRESS = '0.0.0.0'

export const readOnlyStatusCommand: Command = defineCommand(
  'is_read_only',
  ['isro'],
  'whether the server is read-only',
  ({ view }) => ({
    read_only: view.servingState === 'read-only',
  }),
)

export const leader: Command = defineCommand('leader', ['lead'], 'id and address of the leader', ({ view }) => {
  const { ensemble } = view
  const leaderId = view.servingState === 'read-only' ? null : (ensemble?.leaderId ?? null)
  if (ensemble === null || leaderId === null) return { error: 'server is not initialized' }
  const host = ensemble.membership.members.get(leaderId)?.addresses[0]?.host ?? ''
  return { is_leader: leaderId === ensemble.serverId, leader_id: leaderId, leader_ip: host }
})

export const observers: Command = defineCommand(
  'observers',
  ['obsr'],
  'observers that are connected to this server',
  ({ view }) => {
    const fed = [...(view.ensemble?.observers() ?? [])]
    return {
      synced_observers: fed.filter(({ isSynced }) => isSynced).length,
      observers: fed.map((observer) => ({
        remote_socket_address: remoteAddressText(observer.remoteAddress, observer.remotePort),
        sid: observer.serverId,
        established: observer.establishedAtMs,
        queued_packets: observer.packetsQueued,
        queued_packets_size: observer.queuedBytes,
        packets_received: observer.packetsReceived,
        packets_sent: observer.packetsSent,
        requests: observer.requestCount,
        last_zxid: observer.lastZxid,
      })),
    }
  },
)

export const observerConnectionStatReset: Command = defineCommand(
  'observer_connection_stat_reset',
  ['orst'],
  'clears the counters of observers',
  ({ view }) => {
    view.ensemble?.resetObserverStats()
    return {}
  },
)

export const votingView: Command = defineCommand('voting_view', [], 'voting members and their addresses', ({ view }) => {
  const members = [...(view.ensemble?.membership.members ?? [])].filter(([, { role }]) => role === 'participant')
  return { current_config: new Map(members.map(([id, member]) => [String(id), votingMember(view, id, member)])) }
})

function votingMember(view: ServerView, id: number, member: Member): JsonObject {
  return {
    server_addresses: member.addresses.map(({ host, quorumPort }) => `${bracketedHost(host)}:${quorumPort}`),
    election_addresses: member.addresses.map(({ host, electionPort }) => `${bracketedHost(host)}:${electionPort}`),
    client_address: clientAddress(view, id, member),
    learner_type: member.role,
  }
}

/** If the membership has no client address for this server, the one from its zoo.cfg is used. */
function clientAddress(view: ServerView, id: number, member: Member): string {
  if (member.client !== null) return `${bracketedHost(member.client.host)}:${member.client.port}`
  return id === view.ensemble?.serverId ? view.clientAddress : ''
}

export const zabState: Command = defineCommand(
  'zabstate',
  [],
  'phase of this server: election, discovery, synchronization or broadcast',
  ({ view }) => (view.ensemble === null ? { voting: false, zabstate: '' } : memberState(view, view.ensemble)),
  { isAlwaysReady: true },
)

function memberState(view: ServerView, ensemble: NonNullable<ServerView['ensemble']>): CommandFields {
  const member = ensemble.membership.members.get(ensemble.serverId)
  const addresses = member?.addresses ?? []
  return {
    myid: ensemble.serverId,
    is_leader: ensemble.leaderId === ensemble.serverId,
    quorum_address: addressInfo(addresses, ({ quorumPort }) => quorumPort),
    election_address: addressInfo(addresses, ({ electionPort }) => electionPort),
    client_address: member === undefined ? view.clientAddress : clientAddress(view, ensemble.serverId, member),
    voting: member?.role === 'participant',
    last_zxid: hexText(view.lastZxid),
    zab_epoch: epochOf(view.lastZxid),
    zab_counter: counterOf(view.lastZxid),
    zabstate: ensemble.phase,
  }
}

/** Reachability is not tested: every address is reported as reachable. */
function addressInfo(addresses: readonly MemberAddress[], portOf: (address: MemberAddress) => number): JsonValue {
  const all = addresses.map((address) => `${bracketedHost(address.host)}:${portOf(address)}`)
  const first = all[0] ?? ''
  return {
    empty: all.length === 0,
    all_addresses: all,
    wildcard_addresses: [...new Set(addresses.map((address) => `${ANY_ADDRESS}:${portOf(address)}`))],
    all_ports: addresses.map(portOf),
    all_host_strings: addresses.map(({ host }) => host),
    reachable_address: first,
    all_reachable_addresses: all,
    all_reachable_addresses_or_all: all,
    reachable_or_one: first,
    one: first,
  }
}
