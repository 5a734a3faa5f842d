import { allDecodedFieldsOf, asJsonObject, type DecodedField, decodedFieldsOf, type NodeDataDecoder } from './decoder.ts'

/** `/service/<cluster>/members/<member>` */
export const decodePatroniMember: NodeDataDecoder = ({ path, json }) => {
  const [, cluster, member] = /\/([^/]+)\/members\/([^/]+)$/.exec(path) ?? []
  if (cluster === undefined || json?.['conn_url'] === undefined) return null
  const names = {
    role: 'role',
    state: 'state',
    replication_state: 'replication',
    conn_url: 'PostgreSQL',
    api_url: 'Patroni',
    timeline: 'timeline',
    version: 'Patroni version',
  }
  return {
    what: `Patroni member ${member} of the cluster ${cluster}`,
    details: [...decodedFieldsOf(json, names), ...walField('WAL position', json['xlog_location'])],
  }
}

/** `/service/<cluster>/config` */
export const decodePatroniSettings: NodeDataDecoder = ({ path, json }) => {
  const cluster = /\/([^/]+)\/config$/.exec(path)?.[1]
  if (cluster === undefined || json?.['loop_wait'] === undefined) return null
  const names = {
    ttl: 'session timeout in seconds',
    loop_wait: 'seconds between checks',
    synchronous_mode: 'synchronous',
    pause: 'paused',
  }
  return { what: `Settings of the Patroni cluster ${cluster}`, details: decodedFieldsOf(json, names) }
}

/** `/service/<cluster>/sync` */
export const decodePatroniSync: NodeDataDecoder = ({ path, json }) => {
  const cluster = /\/([^/]+)\/sync$/.exec(path)?.[1]
  if (cluster === undefined || json?.['sync_standby'] === undefined) return null
  const members = { primary: json['leader'], 'synchronous standbys': json['sync_standby'] ?? 'none' }
  return { what: `Synchronous replication of the Patroni cluster ${cluster}`, details: allDecodedFieldsOf(members) }
}

/** `/service/<cluster>/status` */
export const decodePatroniStatus: NodeDataDecoder = ({ path, json }) => {
  const cluster = /\/([^/]+)\/status$/.exec(path)?.[1]
  if (cluster === undefined || typeof json?.['optime'] !== 'number') return null
  const slots = Object.entries(asJsonObject(json['slots']) ?? {}).flatMap(([name, position]) =>
    walField(`slot ${name}`, position),
  )
  return { what: `Status of the Patroni cluster ${cluster}`, details: [...walField('WAL position', json['optime']), ...slots] }
}

/** Patroni stores a WAL position as a number. PostgreSQL prints its upper and lower 32 bits in hexadecimal. */
function walField(name: string, position: unknown): DecodedField[] {
  if (typeof position !== 'number' || !Number.isSafeInteger(position) || position < 0) return []
  const halves = [Math.floor(position / 2 ** 32), position % 2 ** 32]
  return [[name, halves.map((half) => half.toString(16).toUpperCase()).join('/')]]
}
