// Runs etcd and Kubernetes' API server, controllers and scheduler, and calls Helm and kubectl against them.

import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { openSync, readFileSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { eventually } from '../../../packages/testing/src/eventually.ts'

/** Where pods reach the API server. Everything else uses loopback. */
export const API_ADDRESS = '10.0.0.253'
export const API_PORT = 6443
export const CORE = '/api/v1/namespaces/default'
const ETCD = 'http://127.0.0.1:2379'
/** The node controller is left out, because it would wait for heartbeats. The simulated kubelet reports dead machines instead. */
const CONTROLLERS = 'statefulset,endpointslice,disruption,garbagecollector,serviceaccount,persistentvolume-binder,pvc-protection'

export class ControlPlane implements AsyncDisposable {
  readonly certificate: Buffer
  readonly #folder: string
  readonly #token = randomUUID()
  readonly #programs: ChildProcess[] = []

  constructor(folder: string) {
    this.#folder = folder
    const names = `subjectAltName=IP:127.0.0.1,IP:${API_ADDRESS}`
    const words = `req -x509 -newkey rsa:2048 -noenc -subj /CN=kubernetes -addext ${names} -keyout api.key -out api.crt`
    execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'pipe' })
    this.certificate = readFileSync(join(folder, 'api.crt'))
    writeFileSync(join(folder, 'users.csv'), `${this.#token},tester,tester,system:masters\n`)
    const cluster = { server: `https://127.0.0.1:${API_PORT}`, 'certificate-authority-data': this.certificate.toString('base64') }
    const config = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token: this.#token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }
    writeFileSync(join(folder, 'kubeconfig'), JSON.stringify(config), { mode: 0o600 })
  }

  async start(): Promise<void> {
    this.#launch('etcd', { 'data-dir': 'etcd', 'listen-client-urls': ETCD, 'advertise-client-urls': ETCD })
    this.#launch('kube-apiserver', {
      'etcd-servers': ETCD,
      'advertise-address': API_ADDRESS,
      'secure-port': API_PORT,
      'tls-cert-file': 'api.crt',
      'tls-private-key-file': 'api.key',
      'token-auth-file': 'users.csv',
      'authorization-mode': 'RBAC',
      'service-account-issuer': 'test',
      'service-account-key-file': 'api.key',
      'service-account-signing-key-file': 'api.key',
      'service-cluster-ip-range': '10.1.0.0/24',
      'disable-admission-plugins': 'TaintNodesByCondition',
    })
    const describe = (): string =>
      `no API server:\n${readFileSync(join(this.#folder, 'kube-apiserver.log'), 'utf8').slice(-2000)}`
    // The controllers give up if the API server is not healthy within ten seconds.
    const ask = () => this.call('GET', '/readyz').then(() => this.call('GET', CORE))
    await eventually(() => ask().catch(() => null), describe, 180_000, 500)
    const client = { kubeconfig: 'kubeconfig', 'leader-elect': false, 'secure-port': 0 }
    this.#launch('kube-controller-manager', { ...client, controllers: CONTROLLERS, 'pvclaimbinder-sync-period': '2s' })
    this.#launch('kube-scheduler', client)
    // With this label, the API server refuses the pods that a hardened cluster would refuse.
    await this.call('PATCH', CORE, { metadata: { labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } } })
  }

  /** Resolves with null if the object does not exist. */
  async call<Answer = object>(method: string, path: string, body?: object): Promise<Answer | null> {
    const sent = body === undefined ? '' : JSON.stringify(body)
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      'content-length': Buffer.byteLength(sent),
    }
    const asked = request({ host: '127.0.0.1', port: API_PORT, ca: this.certificate, method, path, headers }).end(sent)
    const [response] = (await once(asked, 'response')) as [IncomingMessage]
    const answer = await text(response)
    if (response.statusCode === 404) return null
    if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} ${path}: ${answer}`)
    return (response.headers['content-type'] === 'application/json' ? JSON.parse(answer) : answer) as Answer
  }

  async list<Item>(path: string): Promise<readonly Item[]> {
    return (await this.call<{ readonly items: readonly Item[] }>('GET', path))?.items ?? []
  }

  /** Resolves with the output, and rejects if the program fails. */
  async run(program: 'helm' | 'kubectl', words: readonly string[], input = ''): Promise<string> {
    const env = { PATH: process.env['PATH'], HOME: this.#folder, KUBECONFIG: join(this.#folder, 'kubeconfig') }
    const running = promisify(execFile)(program, words, { env })
    running.child.stdin?.end(input)
    return (await running).stdout
  }

  #launch(program: string, flags: Readonly<Record<string, string | number | boolean>>): void {
    const log = openSync(join(this.#folder, `${program}.log`), 'w')
    const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
    this.#programs.push(spawn(program, words, { cwd: this.#folder, stdio: ['ignore', log, log] }))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#programs.filter((program) => program.kill('SIGKILL')).map((program) => once(program, 'exit')))
  }
}
