import { type DecodedField, type Decoder, objectOf, valueText } from './decoder.ts'

/** `/collections/<collection>/state.json`, which lists the replicas of each shard. */
export const solrCollection: Decoder = ({ path, json }) => {
  const name = /\/collections\/([^/]+)\/state\.json$/.exec(path)?.[1]
  const shards = name === undefined ? null : objectOf(objectOf(json?.[name])?.['shards'])
  if (shards === null) return null
  const details = Object.entries(shards).map(([shard, value]): DecodedField => {
    const replicas = Object.values(objectOf(objectOf(value)?.['replicas']) ?? {}).map((replica) => {
      const { node_name: node, state, leader } = objectOf(replica) ?? {}
      return `${valueText(node)}: ${valueText(state)}${leader === 'true' ? ', leader' : ''}`
    })
    return [shard, replicas.join('; ')]
  })
  return { what: `Solr collection ${name}`, details }
}
