// A drawn site has one server and no TLS. This covers the other listeners of `listenOnIPv4Only`, with two of our members.

import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { launchServer } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { listeningPorts } from './observe.ts'

const KEYS = join(import.meta.dirname, '../../support/golden/tls')
/** Each member has client, secure, admin, metrics and election ports. The leader adds its own, and the follower that for observers. */
const PORT_COUNT = 12

/** Returns the listening sockets that are not bound to the IPv4 wildcard address. */
export async function socketsBeyondIpv4(directory: string): Promise<string[]> {
  const members = await Promise.all(
    [1, 2].map((id) => {
      const home = join(directory, `member-${id}`)
      mkdirSync(join(home, 'data'), { recursive: true })
      writeFileSync(join(home, 'data/myid'), `${id}`)
      return launchServer({ target: 'ours', directory: home, port: 2180 + id, config: configOf(id) })
    }),
  )
  try {
    const isComplete = (): boolean => [2888, 2181, 2182].every((port) => listeningPorts().includes(port))
    await until(
      () => isComplete() && listeningPorts().length >= PORT_COUNT,
      () => `ports ${listeningPorts().join()}`,
      60_000,
    )
    const sockets = execFileSync('ss', ['-ltnH'], { encoding: 'utf8' }).trim().split('\n')
    return sockets.map((line) => line.split(/\s+/)[3] ?? '').filter((address) => !address.startsWith('0.0.0.0:'))
  } finally {
    await Promise.all(members.map((member) => member.kill()))
  }
}

function configOf(id: number): Record<string, string | number> {
  return {
    listenOnIPv4Only: 'true',
    initLimit: 10,
    syncLimit: 5,
    'server.1': '127.0.0.1:2891:3891',
    'server.2': '127.0.0.1:2892:3892',
    quorumListenOnAllIPs: 'true',
    observerMasterPort: 2888,
    clientPortAddress: '0.0.0.0',
    secureClientPort: 2280 + id,
    'ssl.keyStore.location': join(KEYS, 'server.pem'),
    'ssl.trustStore.location': join(KEYS, 'authority.pem'),
    // Only one has I/O threads, which open their own sockets.
    ioThreads: id === 1 ? 2 : 0,
    'admin.enableServer': 'true',
    'admin.serverAddress': '::',
    'admin.serverPort': 8080 + id,
    'metricsProvider.className': 'org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider',
    'metricsProvider.httpPort': 7000 + id,
  }
}
