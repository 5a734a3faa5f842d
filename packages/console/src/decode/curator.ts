import { decodedFieldsOf, decodedTimeField, type NodeDataDecoder } from './decoder.ts'

/** An instance registered with Curator's service discovery, at any path. */
export const decodeCuratorInstance: NodeDataDecoder = ({ json }) => {
  if (json === null || typeof json['name'] !== 'string' || json['registrationTimeUTC'] === undefined) return null
  const details = decodedFieldsOf(json, {
    address: 'address',
    port: 'port',
    sslPort: 'TLS port',
    serviceType: 'type',
    payload: 'payload',
  })
  return {
    what: `Instance of the service ${json['name']}`,
    details: [...details, ...decodedTimeField('since', json['registrationTimeUTC'])],
  }
}
