// Validates objects against Kubernetes' schemas, as strictly as the API server: unknown fields are errors, too.

import * as certificates from '@kubernetes-models/cert-manager/cert-manager.io/v1'
import * as monitoring from '@kubernetes-models/prometheus-operator/monitoring.coreos.com/v1'
import * as apps from 'kubernetes-models/apps/v1'
import * as batch from 'kubernetes-models/batch/v1'
import * as networking from 'kubernetes-models/networking.k8s.io/v1'
import * as policy from 'kubernetes-models/policy/v1'
import * as access from 'kubernetes-models/rbac.authorization.k8s.io/v1'
import * as core from 'kubernetes-models/v1'

export interface KubernetesObject {
  readonly apiVersion: string
  readonly kind: string
  readonly metadata: { readonly name: string }
}

type Model = new (data: object) => { validate(): void }

const MODELS: Readonly<Record<string, object>> = {
  v1: core,
  'apps/v1': apps,
  'batch/v1': batch,
  'cert-manager.io/v1': certificates,
  'monitoring.coreos.com/v1': monitoring,
  'networking.k8s.io/v1': networking,
  'policy/v1': policy,
  'rbac.authorization.k8s.io/v1': access,
}

/** Returns the validation errors of the object. */
export function problemsOf(object: KubernetesObject): readonly string[] {
  const { apiVersion, kind, metadata } = object
  const model = (MODELS[apiVersion] as Readonly<Record<string, Model>> | undefined)?.[kind]
  const name = `${kind} ${metadata.name}`
  if (model === undefined) return [`${name}: there is no schema for ${apiVersion}`]
  const unread = new Set<string>()
  try {
    // Call `validate` directly, because the model's constructor would copy the data and bypass the proxy.
    model.prototype.validate.call(watched(object, '', unread))
  } catch (error) {
    return [`${name}: ${error instanceof Error ? error.message : String(error)}`]
  }
  return [...unread].map((path) => `${name}: unknown field ${path}`)
}

/** Records in `unread` the fields that are never read. A schema reads all the fields that it knows, so these are unknown. */
function watched<Value>(value: Value, path: string, unread: Set<string>): Value {
  if (typeof value !== 'object' || value === null) return value
  const children = new Map(
    Object.entries(value).map(([key, child]) => [key, watched(child as unknown, `${path}/${key}`, unread)]),
  )
  if (!Array.isArray(value)) for (const key of children.keys()) unread.add(`${path}/${key}`)
  return new Proxy(value, {
    get(target, key, receiver) {
      if (typeof key !== 'string' || !children.has(key)) return Reflect.get(target, key, receiver) as unknown
      unread.delete(`${path}/${key}`)
      return children.get(key)
    },
  })
}
