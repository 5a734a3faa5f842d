import { layOutJson } from '../text/json-layout.ts'
import { decodeClickHouseQuery, decodeClickHouseReplica } from './clickhouse.ts'
import { decodeCuratorInstance } from './curator.ts'
import { asJsonObject, type DecodedNode, type NodeDataDecoder } from './decoder.ts'
import { decodeHBaseNode } from './hbase.ts'
import {
  decodeKafkaBroker,
  decodeKafkaController,
  decodeKafkaPartition,
  decodeKafkaTopic,
  decodeKafkaTopicSettings,
} from './kafka.ts'
import { decodePatroniMember, decodePatroniSettings, decodePatroniStatus, decodePatroniSync } from './patroni.ts'
import { decodeSolrCollection } from './solr.ts'

/** The first decoder that recognizes a node is used. */
const DECODERS: readonly NodeDataDecoder[] = [
  decodeKafkaBroker,
  decodeKafkaController,
  decodeKafkaTopic,
  decodeKafkaPartition,
  decodeKafkaTopicSettings,
  decodeHBaseNode,
  decodeSolrCollection,
  decodeClickHouseReplica,
  decodeClickHouseQuery,
  decodePatroniMember,
  decodePatroniSettings,
  decodePatroniStatus,
  decodePatroniSync,
  decodeCuratorInstance,
]

/** Describes a node of a well-known application. Returns null if no decoder recognizes it. */
export function decodeWellKnownNode(path: string, bytes: Uint8Array, text: string | null): DecodedNode | null {
  const content = { path, bytes, text, json: jsonObjectOf(text) }
  for (const decode of DECODERS) {
    const meaning = decode(content)
    if (meaning !== null) return meaning
  }
  return null
}

function jsonObjectOf(text: string | null): ReturnType<typeof asJsonObject> {
  // `layOutJson` rejects deeply nested JSON, which would overflow the stack in the decoders.
  return text?.trimStart()[0] === '{' && layOutJson(text) !== null ? asJsonObject(JSON.parse(text)) : null
}
