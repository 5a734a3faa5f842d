import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ErrorCode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { SHORT_LIVED_JAVA_FLAGS } from '../../support/java-flags.ts'
import { KerberosRealm } from '../../support/kerberos-realm.ts'
import type { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { RawClient } from '../../support/raw-client.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { freePort } from '../../support/server-process.ts'
import { fetchJars } from '../apache-release.ts'
import { Programs } from './programs.ts'
import { connectStringOf, creationsOf, look, migrateAndKillLeaders, startEnsemble } from './troubled-ensemble.ts'

const BROKERS = ['1', '2', '3']
const SERVICE = 'zookeeper/localhost'
const KAFKA = 'kafka/localhost'
/** The brokers ask for the open ACL, and the servers close their nodes. */
const INHERITED = 'Kerberos and acl.inherit'
const KAFKA_ONLY = [{ perms: 31, scheme: 'sasl', id: 'kafka' }]

test.each([
  ['3.9.2', 'no login', 'kafka-3.9'],
  ['3.9.2', 'Kerberos', 'kafka-3.9'],
  ['3.9.2', INHERITED, 'kafka-3.9'],
  ['2.8.2', 'no login', 'kafka-2.8'],
])('Kafka %s with %s loses no session, topic or message, and replaces a dead controller', async (version, login, folder) => {
  const jars = fetchJars(join(import.meta.dirname, folder, 'pom.xml'), `kafka-${version}`, `kafka_2.13-${version}.jar`)
  if ('problem' in jars) throw new Error(jars.problem)
  const java = [...SHORT_LIVED_JAVA_FLAGS, '-Xmx512m', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error', '-cp', jars.classPath]
  await using realm = login === 'no login' ? null : await KerberosRealm.start({ principals: [SERVICE, KAFKA] })
  const inherits = login === INHERITED
  const properties = {
    ...(realm === null ? {} : serverProperties(realm)),
    ...(inherits && { 'zookeeper.acl.inherit': '/' }),
  }
  await using ensemble = await startEnsemble(inherits ? 'ours' : 'apache', properties)
  if (inherits) await (await ensemble.connect(1)).create('/kafka', '', RawCreateMode.persistent, KAFKA_ONLY)
  await using programs = new Programs('SIGKILL')
  const addresses: string[] = []
  for (const id of BROKERS) addresses.push(await startBroker(programs, ensemble, java, id, realm, login === 'Kerberos'))
  const ephemerals = ['/kafka/controller', ...BROKERS.map((id) => `/kafka/brokers/ids/${id}`)]
  await programs.until('all brokers register', async () => !(await creationsOf(ensemble, ephemerals)).includes(null))
  const registered = await creationsOf(ensemble, ephemerals)

  const load = programs.start('load', 'java', [...java, join(import.meta.dirname, 'KafkaLoad.java'), addresses.join(',')])
  const reported = (what: string): string[] => programs.reported('load', what)
  const progress = (): Promise<void> => {
    const topics = reported('created').length + 5
    const messages = reported('sent').length + 100
    return programs.until('Kafka works', () => reported('created').length >= topics && reported('sent').length >= messages)
  }
  await migrateAndKillLeaders(ensemble, progress)
  expect(await creationsOf(ensemble, ephemerals)).toEqual(registered)

  const meaning = async (path: string) => (await look(ensemble, `/kafka${path}`))?.meaning
  expect(await meaning('/brokers/ids/1')).toMatchObject({ what: 'Kafka broker 1', 'listens at': `PLAINTEXT://${addresses[0]}` })
  expect(await meaning('/config/topics/orders')).toMatchObject({ 'min.insync.replicas': '2' })
  const controller = (await meaning('/controller'))?.['broker']
  const others = BROKERS.filter((id) => id !== controller)
  await programs.stop(`broker-${controller}`, 'SIGKILL')
  await programs.until('another broker controls', async () => others.includes((await meaning('/controller'))?.['broker'] ?? ''))
  await progress()

  load.stdin?.end('\n')
  await programs.until('all messages are read', () => load.exitCode === 0)
  // Whole lines, so that a failure shows the producer's errors.
  expect(programs.output('load').match(/^not sent .*/gm) ?? []).toEqual([])
  expect(reported('read').sort()).toEqual(reported('sent').sort())
  const topics = await (await ensemble.connect(1)).getChildren('/kafka/brokers/topics')
  expect(topics).toEqual(expect.arrayContaining(reported('created')))
  expect((await meaning('/brokers/topics/orders/partitions/0/state'))?.['in sync']?.split(', ').sort()).toEqual(others)
  if (inherits) {
    const client = await ensemble.connect(1)
    // The loop also visits the paths that it appends.
    const paths = ['/kafka']
    for (const path of paths) {
      expect((await client.getAcl(path)).acl, path).toEqual(KAFKA_ONLY)
      paths.push(...(await client.getChildren(path)).map((name) => `${path}/${name}`))
    }
    expect(paths).toContain('/kafka/brokers/topics/orders/partitions/0/state')
  } else if (realm !== null) {
    const anonymous = await RawClient.connect('127.0.0.1', ensemble.portsOf(1).client)
    // The controller wrote this node on our servers, with an ACL for the identity that it has proved.
    expect((await anonymous.getAcl('/kafka/controller')).acl).toContainEqual({ perms: 31, scheme: 'sasl', id: 'kafka' })
    await expect(anonymous.delete('/kafka/controller')).rejects.toMatchObject({ code: ErrorCode.NO_AUTH })
    await anonymous.close()
  }
  await ensemble.checkTrees()
  console.log(`Kafka ${version} has all of ${reported('sent').length} messages and ${reported('created').length} topics`)
})

function loginProperties(realm: KerberosRealm, section: string, principal: string): Record<string, string> {
  return {
    'java.security.auth.login.config': realm.writeLoginFile(section, { [section]: principal }),
    'java.security.krb5.conf': realm.configFile,
  }
}

/** Kafka's ACLs need one id for all brokers, so the servers drop the host and the realm. */
function serverProperties(realm: KerberosRealm): Record<string, string> {
  return {
    ...loginProperties(realm, 'Server', SERVICE),
    'zookeeper.authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
    'zookeeper.kerberos.removeHostFromPrincipal': 'true',
    'zookeeper.kerberos.removeRealmFromPrincipal': 'true',
  }
}

/** Returns the broker's address. */
async function startBroker(
  programs: Programs,
  ensemble: ProcessEnsemble,
  java: readonly string[],
  id: string,
  realm: KerberosRealm | null,
  setsAcls: boolean,
): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`
  const name = `broker-${id}`
  const lines = [
    `broker.id=${id}`,
    `listeners=PLAINTEXT://${address}`,
    `log.dirs=${join(programs.directory, name)}`,
    `zookeeper.connect=${connectStringOf(ensemble)}/kafka`,
    `zookeeper.set.acl=${setsAcls}`,
  ]
  const properties: Record<string, string> =
    realm === null ? {} : { ...loginProperties(realm, 'Client', KAFKA), 'zookeeper.server.principal': SERVICE }
  const flags = Object.entries(properties).map(([key, value]) => `-D${key}=${value}`)
  writeFileSync(join(programs.directory, `${name}.properties`), lines.join('\n'))
  programs.start(name, 'java', [...java, ...flags, 'kafka.Kafka', `${name}.properties`])
  return address
}
