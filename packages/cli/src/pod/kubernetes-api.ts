// A pod's requests to the Kubernetes API server.

import { readFileSync } from 'node:fs'
import { type RequestOptions, request } from 'node:https'
import { DATA_MARK_KEY } from './data-mark.ts'
import { type PodStatus, type ReplicaCount } from './membership-decisions.ts'
import { type PodSettings, podName, stateConfigMapName } from './pod-settings.ts'

const TIMEOUT_MS = 5000
/** The chart's Role grants access to this many pods and claims. */
const PODS_MAX = 9

/** The API server has no such object, or does not let this pod see it. */
class Refusal extends Error {
  readonly status: number

  constructor(status: number, method: string, path: string) {
    super(`Kubernetes answers ${status} to ${method} ${path}`)
    this.status = status
  }
}

/** Reads the replica count. Never rejects: errors are passed to `onError`. */
export async function readReplicaCount(pod: PodSettings, onError: (error: unknown) => void): Promise<ReplicaCount> {
  try {
    const { spec } = await callApi<{ readonly spec: { readonly replicas?: number } }>(pod, 'GET', `${setPath(pod)}/scale`)
    // Kubernetes omits the field if it is zero.
    return spec.replicas ?? 0
  } catch (error) {
    onError(error)
    return error instanceof Refusal ? 'refused' : 'unknown'
  }
}

interface ClaimObject {
  readonly spec: { readonly volumeName?: string; readonly dataSource?: object }
}

/** The ids of current and former pods whose claim is bound to a volume or has a data source. */
export async function readServerIdsWithVolumes(pod: PodSettings): Promise<readonly number[]> {
  const ids: number[] = []
  for (let id = 1; id <= PODS_MAX; id++) {
    const claim = await find<ClaimObject>(pod, corePath(pod, `persistentvolumeclaims/${pod.claim}-${podName(pod, id)}`))
    if (claim?.spec.volumeName || claim?.spec.dataSource) ids.push(id)
  }
  return ids
}

interface SetObject {
  readonly spec: {
    readonly replicas?: number
    readonly updateStrategy: { readonly type: string; readonly rollingUpdate?: { readonly partition?: number } }
  }
  readonly status: {
    readonly replicas: number
    readonly updatedReplicas?: number
    readonly readyReplicas?: number
    readonly updateRevision?: string
  }
}

interface PodObject {
  readonly metadata: {
    readonly uid: string
    readonly resourceVersion: string
    readonly creationTimestamp: string
    readonly deletionTimestamp?: string
    readonly labels: Readonly<Record<string, string>>
  }
  readonly spec: { readonly nodeName?: string }
  readonly status: {
    readonly phase?: string
    readonly conditions?: readonly { readonly type: string; readonly status: string }[]
    readonly containerStatuses?: readonly { readonly name: string; readonly state?: { readonly waiting?: object } }[]
  }
}

export interface FetchedPod extends PodStatus {
  readonly uid: string
  readonly resourceVersion: string
}

/** Reads the pods of the StatefulSet. Returns none if all are up to date and ready. */
export async function readPodsDuringRollout(pod: PodSettings): Promise<readonly FetchedPod[]> {
  const { spec, status } = await callApi<SetObject>(pod, 'GET', setPath(pod))
  const { type, rollingUpdate } = spec.updateStrategy
  // With `OnDelete` or a partition, an operator decides which pods are replaced.
  if (type !== 'RollingUpdate' || (rollingUpdate?.partition ?? 0) > 0) return []
  const isSettled = status.updatedReplicas === status.replicas && status.readyReplicas === status.replicas
  if (isSettled || status.updateRevision === undefined) return []
  const pods: FetchedPod[] = []
  for (let id = 1; id <= Math.min(spec.replicas ?? 0, PODS_MAX); id++) {
    const object = await find<PodObject>(pod, podPath(pod, id))
    if (object === null) continue
    const { uid, resourceVersion, creationTimestamp, deletionTimestamp, labels } = object.metadata
    const { phase, conditions = [], containerStatuses = [] } = object.status
    pods.push({
      id,
      uid,
      resourceVersion,
      isOutdated: labels['controller-revision-hash'] !== status.updateRevision,
      createdMs: Date.parse(creationTimestamp),
      isScheduled: object.spec.nodeName !== undefined,
      isStarted: phase !== 'Pending' && !containerStatuses.some(({ name, state }) => name === 'server' && state?.waiting),
      isReady: conditions.some((condition) => condition.type === 'Ready' && condition.status === 'True'),
      isDeleted: deletionTimestamp !== undefined,
    })
  }
  return pods
}

export async function isPodTerminating(pod: PodSettings): Promise<boolean> {
  return (await callApi<PodObject>(pod, 'GET', podPath(pod, pod.id))).metadata.deletionTimestamp !== undefined
}

/** Deletes a pod. Fails if the pod has changed since it was read. */
export async function deletePod(pod: PodSettings, { id, uid, resourceVersion }: FetchedPod): Promise<void> {
  await callApi(pod, 'DELETE', podPath(pod, id), JSON.stringify({ preconditions: { uid, resourceVersion } }))
}

/** Records in the state ConfigMap that the ensemble has data. */
export async function setDataMark(pod: PodSettings): Promise<void> {
  const patch = { data: { [DATA_MARK_KEY]: 'true' } }
  await callApi(pod, 'PATCH', corePath(pod, `configmaps/${stateConfigMapName(pod)}`), JSON.stringify(patch))
}

function setPath({ namespace, set }: PodSettings): string {
  return `/apis/apps/v1/namespaces/${namespace}/statefulsets/${set}`
}

function podPath(pod: PodSettings, id: number): string {
  return corePath(pod, `pods/${podName(pod, id)}`)
}

function corePath({ namespace }: PodSettings, object: string): string {
  return `/api/v1/namespaces/${namespace}/${object}`
}

async function find<Answer>(pod: PodSettings, path: string): Promise<Answer | null> {
  try {
    return await callApi<Answer>(pod, 'GET', path)
  } catch (error) {
    if (error instanceof Refusal && error.status === 404) return null
    throw error
  }
}

async function callApi<Answer>({ api }: PodSettings, method: string, path: string, sent = ''): Promise<Answer> {
  // Read the token for each request, because Kubernetes rotates it.
  const token = readFileSync(`${api.accountDirectory}/token`, 'utf8').trim()
  const ca = readFileSync(`${api.accountDirectory}/ca.crt`)
  const contentType = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
  const headers = { authorization: `Bearer ${token}`, 'content-type': contentType, 'content-length': sent.length }
  const { status, body } = await exchange({ host: api.host, port: api.port, method, path, ca, headers }, sent)
  if (status === 401 || status === 403 || status === 404) throw new Refusal(status, method, path)
  if (status >= 300) throw new Error(`Kubernetes answers ${status} to ${method} ${path}`)
  return JSON.parse(body) as Answer
}

function exchange(options: RequestOptions, sent: string): Promise<{ readonly status: number; readonly body: string }> {
  return new Promise((resolve, reject) => {
    const apiRequest = request({ ...options, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
      let body = ''
      response.setEncoding('utf8')
      response.on('data', (text: string) => {
        body += text
      })
      response.on('end', () => resolve({ status: response.statusCode ?? 0, body }))
      response.on('error', reject)
    })
    apiRequest.on('error', reject)
    apiRequest.end(sent)
  })
}
