import {
  allDecodedFieldsOf,
  asJsonObject,
  type DecodedField,
  decodedFieldsOf,
  decodedTimeField,
  jsonValueText,
  type NodeDataDecoder,
} from './decoder.ts'

/** `/brokers/ids/<id>` */
export const decodeKafkaBroker: NodeDataDecoder = ({ path, json }) => {
  const id = /\/brokers\/ids\/(\d+)$/.exec(path)?.[1]
  if (id === undefined || json === null) return null
  const details = decodedFieldsOf(json, { endpoints: 'listens at', rack: 'rack', jmx_port: 'JMX port' })
  return { what: `Kafka broker ${id}`, details: [...withNone(details), ...decodedTimeField('since', json['timestamp'])] }
}

/** `/controller` */
export const decodeKafkaController: NodeDataDecoder = ({ path, json }) =>
  path.endsWith('/controller') && json?.['brokerid'] !== undefined
    ? {
        what: 'Kafka controller',
        details: [...decodedFieldsOf(json, { brokerid: 'broker' }), ...decodedTimeField('since', json['timestamp'])],
      }
    : null

/** `/brokers/topics/<topic>` */
export const decodeKafkaTopic: NodeDataDecoder = ({ path, json }) => {
  const name = /\/brokers\/topics\/([^/]+)$/.exec(path)?.[1]
  const partitions = asJsonObject(json?.['partitions'])
  if (name === undefined || partitions === null) return null
  return {
    what: `Kafka topic ${name}`,
    details: Object.entries(partitions).map(([id, replicas]) => [`partition ${id}`, `on brokers ${jsonValueText(replicas)}`]),
  }
}

/** `/brokers/topics/<topic>/partitions/<partition>/state` */
export const decodeKafkaPartition: NodeDataDecoder = ({ path, json }) => {
  const [, topic, partition] = /\/brokers\/topics\/([^/]+)\/partitions\/(\d+)\/state$/.exec(path) ?? []
  if (topic === undefined || json === null) return null
  const details = decodedFieldsOf(json, { leader: 'leader', isr: 'in sync', leader_epoch: 'leader epoch' })
  return { what: `Kafka topic ${topic}, partition ${partition}`, details: withNone(details) }
}

/** `/config/topics/<topic>`. The configurations of users and brokers are not decoded, because they may hold passwords. */
export const decodeKafkaTopicSettings: NodeDataDecoder = ({ path, json }) => {
  const name = /\/config\/topics\/([^/]+)$/.exec(path)?.[1]
  const config = asJsonObject(json?.['config'])
  if (name === undefined || config === null) return null
  return { what: `Settings of the Kafka topic ${name}`, details: allDecodedFieldsOf(config) }
}

/** Shows -1 as "none". Kafka writes -1 for a port or a leader that does not exist. */
function withNone(details: readonly DecodedField[]): DecodedField[] {
  return details.map(([name, value]) => [name, value === '-1' ? 'none' : value])
}
