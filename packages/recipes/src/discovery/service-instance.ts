import { decodeJson, encodeJson } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { notPromiseRule, type OptionRuleTable, rules, stringLikeRule } from '../argument-rules.ts'

/** One running provider of a service. */
export interface ServiceInstance<P = unknown> {
  /** Name of the service. */
  readonly name: string
  /** Unique among the instances of the service. */
  readonly id: string
  readonly address: string
  readonly port: number
  /** Additional information for clients. Must be serializable as JSON. */
  readonly payload: P
  /** The registration time in milliseconds since 1970, by the instance's own clock. */
  readonly registeredMs: number
  /** False if the instance should get no new work. */
  readonly isEnabled: boolean
}

/**
 * Validated on registration, because providers ignore an instance whose address is not a string or whose port is not a number.
 */
export const INSTANCE_FIELD_RULES: OptionRuleTable<Pick<ServiceInstance, 'address' | 'port' | 'payload'>> = {
  address: stringLikeRule,
  port: rules.numeric(rules.number('a number such as 8080', -Number.MAX_VALUE, Number.MAX_VALUE)),
  payload: notPromiseRule,
}

const INSTANCE = rules.options<ServiceInstance>({
  name: rules.required(stringLikeRule),
  id: rules.required(stringLikeRule),
  address: rules.required(INSTANCE_FIELD_RULES.address),
  port: rules.required(INSTANCE_FIELD_RULES.port),
  payload: notPromiseRule,
  registeredMs: rules.number('a number of milliseconds since 1970'),
  isEnabled: rules.flag,
})

/** Encodes an instance in the JSON format of Curator's service discovery. */
export function encodeInstance(instance: ServiceInstance): Uint8Array {
  ;[instance] = checks.checkArguments('encodeInstance', { instance: INSTANCE }, [instance])
  return encodeJson({
    name: instance.name,
    id: instance.id,
    address: instance.address,
    port: instance.port,
    sslPort: null,
    payload: instance.payload ?? null,
    registrationTimeUTC: instance.registeredMs,
    serviceType: 'DYNAMIC',
    uriSpec: null,
    enabled: instance.isEnabled,
  })
}

/**
 * Decodes an instance. Returns null for invalid data, so that one bad node, perhaps from another program, cannot break all
 * clients.
 */
export function decodeInstance<P>(data: Uint8Array, payloadOf: (payload: unknown) => P): ServiceInstance<P> | null {
  checks.checkArguments('decodeInstance', { data: rules.anything, payloadOf: rules.callback }, [data, payloadOf])
  try {
    const value = decodeJson(data)
    if (!isRecord(value)) return null
    const { name, id, address, port, payload, registrationTimeUTC, enabled } = value
    if (typeof name !== 'string' || typeof id !== 'string' || typeof address !== 'string' || typeof port !== 'number') return null
    const registeredMs = typeof registrationTimeUTC === 'number' ? registrationTimeUTC : 0
    return { name, id, address, port, payload: payloadOf(payload), registeredMs, isEnabled: enabled !== false }
  } catch {
    // Not JSON, or a payload that `payloadOf` refuses.
    return null
  }
}

interface InstanceRecord {
  readonly name?: unknown
  readonly id?: unknown
  readonly address?: unknown
  readonly port?: unknown
  readonly payload?: unknown
  readonly registrationTimeUTC?: unknown
  readonly enabled?: unknown
}

function isRecord(value: unknown): value is InstanceRecord {
  return typeof value === 'object' && value !== null
}
