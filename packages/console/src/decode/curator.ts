import { type Decoder, decodedFieldsOf, timeField } from './decoder.ts'

/** An instance registered with Curator's service discovery, at any path. */
export const curatorInstance: Decoder = ({ json }) => {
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
    details: [...details, ...timeField('since', json['registrationTimeUTC'])],
  }
}
