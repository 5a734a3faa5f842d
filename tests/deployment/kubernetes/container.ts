// Runs a pod's container without a container engine: the real program is process 1 of its own namespaces, with the user, volumes
// and variables of the manifest. A built checkout stands in for the image.

import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { imageVariables } from '../image/variables.ts'
import type { ContainerNetwork } from '../release/container-network.ts'
import { API_ADDRESS, API_PORT, CORE, type ControlPlane } from './control-plane.ts'
import { DNS_ADDRESS, DOMAIN } from './name-server.ts'

type Texts = Readonly<Record<string, string>>

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string | number }
  readonly periodSeconds: number
  readonly timeoutSeconds: number
  readonly failureThreshold: number
  readonly terminationGracePeriodSeconds?: number
}

interface Volume {
  readonly name: string
  readonly persistentVolumeClaim?: { readonly claimName: string }
  readonly configMap?: { readonly name: string; readonly defaultMode: number; readonly optional?: boolean }
  readonly secret?: { readonly secretName: string; readonly defaultMode: number; readonly optional?: boolean }
  /** Only the service account's projected volume is simulated. */
  readonly projected?: object
  readonly emptyDir?: object
}

export interface ContainerSpec {
  readonly name: string
  readonly image: string
  readonly command: readonly string[]
  readonly args?: readonly string[]
  readonly env: readonly {
    readonly name: string
    readonly value?: string
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: `metadata.${'name' | 'namespace' | 'uid'}` } }
  }[]
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[]
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[]
  readonly startupProbe?: Probe
  readonly livenessProbe?: Probe
  readonly readinessProbe?: Probe
}

export interface Pod {
  readonly metadata: {
    readonly name: string
    readonly namespace: string
    readonly uid: string
    readonly labels: Texts
    readonly deletionGracePeriodSeconds?: number
  }
  readonly spec: {
    readonly nodeName?: string
    readonly subdomain: string
    readonly serviceAccountName: string
    readonly enableServiceLinks: boolean
    readonly terminationGracePeriodSeconds: number
    readonly securityContext: { readonly runAsUser?: number; readonly runAsGroup?: number; readonly fsGroup?: number }
    readonly containers: readonly [ContainerSpec]
    readonly volumes: readonly Volume[]
  }
}

interface Service {
  readonly metadata: { readonly name: string }
  readonly spec: { readonly clusterIP: string; readonly ports: readonly [{ readonly port: number }] }
}

export interface Host {
  readonly plane: ControlPlane
  readonly network: ContainerNetwork
  readonly folder: string
}

/** The ids for a pod that specifies none. As in OpenShift, the user belongs to the root group. */
const ASSIGNED_IDS = { runAsUser: 1_000_680_000, runAsGroup: 0, fsGroup: 1_000_680_000 }

/** The parts of a pod that survive container restarts: its address and volumes. */
export class Sandbox {
  readonly address: string
  readonly #host: Host
  readonly #pod: Pod
  readonly #name: string
  readonly #folder: string
  readonly #ids: typeof ASSIGNED_IDS
  #variables: Texts = {}
  #process: ChildProcess | null = null

  constructor(host: Host, pod: Pod, name: string) {
    this.#host = host
    this.#pod = pod
    this.#name = name
    this.#ids = { ...ASSIGNED_IDS, ...pod.spec.securityContext }
    this.#folder = join(host.folder, name)
    this.address = host.network.join(name)
    mkdirSync(join(this.#folder, 'root'), { recursive: true })
    const files = {
      hosts: `127.0.0.1 localhost\n${this.address} ${pod.metadata.name}.${pod.spec.subdomain}.${DOMAIN} ${pod.metadata.name}\n`,
      'resolv.conf': `nameserver ${DNS_ADDRESS}\nsearch ${DOMAIN} svc.cluster.local cluster.local\noptions ndots:5\n`,
    }
    for (const [file, text] of Object.entries(files)) writeFileSync(join(this.#folder, file), text)
  }

  get isRunning(): boolean {
    return this.#process !== null
  }

  /** Rejects if a volume is missing. `exitCode` resolves when the container has ended. */
  async start(image: string, log: (text: string) => void): Promise<{ readonly exitCode: Promise<number> }> {
    const [{ command, args = [] }] = this.#pod.spec.containers
    const mounts = [
      ...['/usr', '/etc/alternatives'].map((path) => ['ro', path, path]),
      ...['hosts', 'resolv.conf'].map((file) => ['ro', join(this.#folder, file), `/etc/${file}`]),
      ['ro', image, '/opt/tskeeper'],
      ['ro', process.execPath, '/opt/node/node'],
      ...(await this.updateVolumes()),
    ]
    this.#variables = await this.#environment()
    const script = [join(import.meta.dirname, 'container.sh'), join(this.#folder, 'root'), this.#pod.metadata.name]
    const words = [...script, ...mounts.flat(), '--', ...this.#asUser([...command, ...args])]
    const child = this.#host.network.start(
      this.#name,
      ['unshare', '--mount', '--uts', '--pid', '--fork', ...words],
      this.#variables,
    )
    for (const stream of [child.stdout, child.stderr]) stream?.setEncoding('utf8').on('data', log)
    this.#process = child
    const exitCode = once(child, 'exit').then(([code]) => {
      this.#process = null
      return (code as number | null) ?? 137
    })
    return { exitCode }
  }

  /** The kernel drops a signal for which process 1 has no handler, except SIGKILL and SIGSTOP. */
  signal(name: NodeJS.Signals): void {
    const id = this.#firstProcess()
    if (id !== null) process.kill(id, name)
  }

  /** Like `kubectl exec`. Resolves with the output, even if the program fails. */
  async exec(command: readonly string[]): Promise<string> {
    const words = ['nsenter', `--target=${this.#firstProcess()}`, '--mount', '--uts', '--pid', '--root', '--wd']
    return (await this.#host.network.run(this.#name, [...words, ...this.#asUser(command)], this.#variables)).output
  }

  unplug(): void {
    this.#host.network.unplug(this.#name)
  }

  /** Updates the files of ConfigMap and Secret volumes. Returns the mounts in the format of container.sh. */
  updateVolumes(): Promise<string[][]> {
    const { containers, volumes } = this.#pod.spec
    return Promise.all(
      containers[0].volumeMounts.map(async ({ name, mountPath }) => {
        const volume = volumes.find((other) => other.name === name) as Volume
        const claim = volume.persistentVolumeClaim?.claimName
        const path =
          claim === undefined
            ? join(this.#folder, name)
            : join(this.#host.folder, (await this.#get(`persistentvolumeclaims/${claim}`))?.metadata.uid ?? '')
        mkdirSync(path, { recursive: true })
        chownSync(path, 0, this.#ids.fsGroup)
        chmodSync(path, 0o2775)
        if (claim !== undefined) mkdirSync(join(path, 'lost+found'), { recursive: true, mode: 0o700 })
        if (claim !== undefined || volume.emptyDir !== undefined) return ['rw', path, mountPath]
        if (volume.projected === undefined || !existsSync(join(path, 'token')))
          replaceFiles(path, await this.#filesOf(volume), (volume.secret ?? volume.configMap)?.defaultMode ?? 0o644)
        return ['ro', path, mountPath]
      }),
    )
  }

  async #filesOf({ name, configMap, secret }: Volume): Promise<Texts> {
    const { metadata, spec } = this.#pod
    if (configMap === undefined && secret === undefined) {
      const boundObjectRef = { apiVersion: 'v1', kind: 'Pod', name: metadata.name, uid: metadata.uid }
      const path = `${CORE}/serviceaccounts/${spec.serviceAccountName}/token`
      const answer = await this.#host.plane.call<{ status: { token: string } }>('POST', path, { spec: { boundObjectRef } })
      return {
        token: answer?.status.token ?? '',
        'ca.crt': this.#host.plane.certificate.toString(),
        namespace: metadata.namespace,
      }
    }
    const source = await this.#get(secret === undefined ? `configmaps/${configMap?.name}` : `secrets/${secret.secretName}`)
    if (source === null && (secret ?? configMap)?.optional !== true)
      throw new Error(`the object of the volume ${name} does not exist`)
    const files = Object.entries(source?.data ?? {})
    return Object.fromEntries(
      files.map(([key, value]) => [key, secret === undefined ? value : Buffer.from(value, 'base64').toString()]),
    )
  }

  #get(path: string): Promise<{ readonly metadata: { readonly uid: string }; readonly data?: Texts } | null> {
    return this.#host.plane.call('GET', `${CORE}/${path}`)
  }

  async #environment(): Promise<Texts> {
    const { metadata, spec } = this.#pod
    const variables = imageVariables('/opt/node:/usr/sbin:/usr/bin')
    Object.assign(variables, { HOME: '/data', HOSTNAME: metadata.name })
    for (const service of spec.enableServiceLinks ? await this.#host.plane.list<Service>(`${CORE}/services`) : []) {
      const { clusterIP, ports } = service.spec
      if (clusterIP === 'None') continue
      const links = { SERVICE_HOST: clusterIP, SERVICE_PORT: `${ports[0].port}`, PORT: `tcp://${clusterIP}:${ports[0].port}` }
      for (const [suffix, value] of Object.entries(links))
        variables[`${service.metadata.name.replaceAll('-', '_').toUpperCase()}_${suffix}`] = value
    }
    const fields = { 'metadata.name': metadata.name, 'metadata.namespace': metadata.namespace, 'metadata.uid': metadata.uid }
    for (const { name, value = '', valueFrom } of spec.containers[0].env)
      variables[name] = valueFrom === undefined ? value : fields[valueFrom.fieldRef.fieldPath]
    return { ...variables, KUBERNETES_SERVICE_HOST: API_ADDRESS, KUBERNETES_SERVICE_PORT: `${API_PORT}` }
  }

  #asUser(command: readonly string[]): string[] {
    const { runAsUser, runAsGroup, fsGroup } = this.#ids
    return ['setpriv', `--reuid=${runAsUser}`, `--regid=${runAsGroup}`, `--groups=${fsGroup}`, '--no-new-privs', ...command]
  }

  /** The id of the container's process 1, which is the only child of `unshare`. */
  #firstProcess(): number | null {
    const id = this.#process?.pid
    return id === undefined ? null : Number(readFileSync(`/proc/${id}/task/${id}/children`, 'utf8')) || null
  }
}

/** Replaces each file atomically. */
function replaceFiles(folder: string, files: Texts, mode: number): void {
  for (const name of readdirSync(folder)) if (!(name in files)) rmSync(join(folder, name))
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(folder, '..next'), text, { mode })
    renameSync(join(folder, '..next'), join(folder, name))
  }
}
