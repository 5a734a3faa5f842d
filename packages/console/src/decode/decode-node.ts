import { layOutJson } from '../text/json-layout.ts'
import { clickHouseQuery, clickHouseReplica } from './clickhouse.ts'
import { curatorInstance } from './curator.ts'
import { type DecodedNode, type Decoder, objectOf } from './decoder.ts'
import { hbase } from './hbase.ts'
import { kafkaBroker, kafkaController, kafkaPartition, kafkaTopic, kafkaTopicSettings } from './kafka.ts'
import { patroniMember, patroniSettings, patroniStatus, patroniSync } from './patroni.ts'
import { solrCollection } from './solr.ts'

/** The first decoder that recognizes a node is used. */
const DECODERS: readonly Decoder[] = [
  kafkaBroker,
  kafkaController,
  kafkaTopic,
  kafkaPartition,
  kafkaTopicSettings,
  hbase,
  solrCollection,
  clickHouseReplica,
  clickHouseQuery,
  patroniMember,
  patroniSettings,
  patroniStatus,
  patroniSync,
  curatorInstance,
]

/** Describes a node of a well-known application. Returns null if no decoder recognizes it. */
export function decodeNode(path: string, bytes: Uint8Array, text: string | null): DecodedNode | null {
  const content = { path, bytes, text, json: jsonObjectOf(text) }
  for (const decode of DECODERS) {
    const meaning = decode(content)
    if (meaning !== null) return meaning
  }
  return null
}

function jsonObjectOf(text: string | null): ReturnType<typeof objectOf> {
  // `layOutJson` rejects deeply nested JSON, which would overflow the stack in the decoders.
  return text?.trimStart()[0] === '{' && layOutJson(text) !== null ? objectOf(JSON.parse(text)) : null
}
