import { parseLaunchArguments } from '@tskeeper/server/internal/config/index'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'

/** A pod's settings, from the environment variables that the chart sets. */
export interface PodSettings {
  /** The name of the StatefulSet. The pod `tskeeper-2` belongs to the set `tskeeper`, and has server id 3. */
  readonly set: string
  readonly id: number
  readonly namespace: string
  /** The DNS suffix after the pod's name. */
  readonly domain: string
  /** The name of the volume claim template for data. */
  readonly claim: string
  readonly dataDir: string
  readonly dataLogDir: string
  /** The file with the user's settings for `zoo.cfg`. */
  readonly settingsPath: string
  /** More lines of `zoo.cfg`, from a Secret. */
  readonly secretSettingsPath: string | null
  /** The server's `-D` flags. */
  readonly properties: ReadonlyMap<string, string>
  readonly passwordPath: string
  /** The file with the password that the members share; null if the chart gives them none. */
  readonly membersPasswordPath: string | null
  /** The directory in which the state ConfigMap is mounted. */
  readonly stateDirectory: string
  /** The client address at the end of each `server.N` line. */
  readonly clientAddress: string
  readonly adminPort: number
  readonly api: KubernetesApiSettings
}

/** The address of the API server, and the pod's service account. */
export interface KubernetesApiSettings {
  readonly host: string
  readonly port: number
  /** The directory with `token` and `ca.crt`. */
  readonly accountDirectory: string
}

const ACCOUNT_DIRECTORY = '/var/run/secrets/kubernetes.io/serviceaccount'

/** Throws a `CommandError` that names a missing or invalid variable. */
export function readPodSettings({ variables }: Pick<Environment, 'variables'>): PodSettings {
  const text = (name: string, otherwise: string | null = null): string => {
    const value = variables[name] || otherwise
    if (value === null) throw new CommandError(`${name} is not set. This command runs in a pod of the chart in conf/kubernetes`)
    return value
  }
  const port = (name: string, otherwise: string): number => {
    const value = text(name, otherwise)
    if (/^\d{1,5}$/.test(value) && Number(value) > 0 && Number(value) <= 65_535) return Number(value)
    throw new CommandError(`${name} must be a port, not ${value}`)
  }
  const name = text('POD_NAME')
  const [, set, ordinal] = /^(.+)-(\d+)$/.exec(name) ?? []
  if (set === undefined) throw new CommandError(`POD_NAME must end with a number, as the pods of a StatefulSet do, not ${name}`)
  const dataDir = text('ZOO_DATA_DIR', '/data')
  return {
    set,
    id: Number(ordinal) + 1,
    namespace: text('POD_NAMESPACE'),
    domain: text('TSKEEPER_POD_DOMAIN'),
    claim: text('TSKEEPER_POD_CLAIM'),
    dataDir,
    dataLogDir: text('ZOO_DATA_LOG_DIR', dataDir),
    settingsPath: text('TSKEEPER_SETTINGS', '/etc/tskeeper/zoo.cfg'),
    secretSettingsPath: variables['TSKEEPER_SECRET_SETTINGS'] || null,
    properties: parseLaunchArguments([], variables).properties,
    passwordPath: text('TSKEEPER_PASSWORD_FILE', '/etc/tskeeper-admin/password'),
    membersPasswordPath: variables['TSKEEPER_MEMBERS_PASSWORD_FILE'] || null,
    stateDirectory: text('TSKEEPER_STATE_DIR', '/etc/tskeeper-state'),
    clientAddress: text('TSKEEPER_CLIENT_ADDRESS', '0.0.0.0:2181'),
    adminPort: port('TSKEEPER_ADMIN_PORT', '8080'),
    api: {
      host: text('KUBERNETES_SERVICE_HOST'),
      port: port('KUBERNETES_SERVICE_PORT', '443'),
      accountDirectory: text('TSKEEPER_ACCOUNT_DIR', ACCOUNT_DIRECTORY),
    },
  }
}

/** Server ids start at 1, and pod ordinals at 0. */
export function podName({ set }: PodSettings, id: number): string {
  return `${set}-${id - 1}`
}

export function stateConfigMapName({ set }: PodSettings): string {
  return `${set}-state`
}

export function podHostName(pod: PodSettings, id: number): string {
  return `${podName(pod, id)}.${pod.domain}`
}

export function podClientPort({ clientAddress }: PodSettings): string {
  return clientAddress.slice(clientAddress.lastIndexOf(':') + 1)
}

/** The server ids of the first pods. */
export function idsUpTo(last: number): number[] {
  return Array.from({ length: last }, (_, index) => index + 1)
}

/** The `server.N` line of a pod. */
export function podServerLine(pod: PodSettings, id: number): string {
  return `server.${id}=${podHostName(pod, id)}:2888:3888:participant;${pod.clientAddress}`
}
