import { asJsonObject, type DecodedField, jsonValueText, type NodeDataDecoder } from './decoder.ts'

/** `/collections/<collection>/state.json`, which lists the replicas of each shard. */
export const decodeSolrCollection: NodeDataDecoder = ({ path, json }) => {
  const name = /\/collections\/([^/]+)\/state\.json$/.exec(path)?.[1]
  const shards = name === undefined ? null : asJsonObject(asJsonObject(json?.[name])?.['shards'])
  if (shards === null) return null
  const details = Object.entries(shards).map(([shard, value]): DecodedField => {
    const replicas = Object.values(asJsonObject(asJsonObject(value)?.['replicas']) ?? {}).map((replica) => {
      const { node_name: node, state, leader } = asJsonObject(replica) ?? {}
      return `${jsonValueText(node)}: ${jsonValueText(state)}${leader === 'true' ? ', leader' : ''}`
    })
    return [shard, replicas.join('; ')]
  })
  return { what: `Solr collection ${name}`, details }
}
