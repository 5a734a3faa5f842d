import {
  allDecodedFieldsOf,
  type DecodedField,
  type Decoder,
  decodedFieldsOf,
  objectOf,
  timeField,
  valueText,
} from './decoder.ts'

/** `/brokers/ids/<id>` */
export const kafkaBroker: Decoder = ({ path, json }) => {
  const id = /\/brokers\/ids\/(\d+)$/.exec(path)?.[1]
  if (id === undefined || json === null) return null
  const details = decodedFieldsOf(json, { endpoints: 'listens at', rack: 'rack', jmx_port: 'JMX port' })
  return { what: `Kafka broker ${id}`, details: [...withNone(details), ...timeField('since', json['timestamp'])] }
}

/** `/controller` */
export const kafkaController: Decoder = ({ path, json }) =>
  path.endsWith('/controller') && json?.['brokerid'] !== undefined
    ? {
        what: 'Kafka controller',
        details: [...decodedFieldsOf(json, { brokerid: 'broker' }), ...timeField('since', json['timestamp'])],
      }
    : null

/** `/brokers/topics/<topic>` */
export const kafkaTopic: Decoder = ({ path, json }) => {
  const name = /\/brokers\/topics\/([^/]+)$/.exec(path)?.[1]
  const partitions = objectOf(json?.['partitions'])
  if (name === undefined || partitions === null) return null
  return {
    what: `Kafka topic ${name}`,
    details: Object.entries(partitions).map(([id, replicas]) => [`partition ${id}`, `on brokers ${valueText(replicas)}`]),
  }
}

/** `/brokers/topics/<topic>/partitions/<partition>/state` */
export const kafkaPartition: Decoder = ({ path, json }) => {
  const [, topic, partition] = /\/brokers\/topics\/([^/]+)\/partitions\/(\d+)\/state$/.exec(path) ?? []
  if (topic === undefined || json === null) return null
  const details = decodedFieldsOf(json, { leader: 'leader', isr: 'in sync', leader_epoch: 'leader epoch' })
  return { what: `Kafka topic ${topic}, partition ${partition}`, details: withNone(details) }
}

/** `/config/topics/<topic>`. The configurations of users and brokers are not decoded, because they may hold passwords. */
export const kafkaTopicSettings: Decoder = ({ path, json }) => {
  const name = /\/config\/topics\/([^/]+)$/.exec(path)?.[1]
  const config = objectOf(json?.['config'])
  if (name === undefined || config === null) return null
  return { what: `Settings of the Kafka topic ${name}`, details: allDecodedFieldsOf(config) }
}

/** Shows -1 as "none". Kafka writes -1 for a port or a leader that does not exist. */
function withNone(details: readonly DecodedField[]): DecodedField[] {
  return details.map(([name, value]) => [name, value === '-1' ? 'none' : value])
}
