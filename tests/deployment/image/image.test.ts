// Runs the image as users of other images would: with their variables, volumes, users, commands and health checks.

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { parse } from 'yaml'
import { REPOSITORY } from '../release/released.ts'
import { type Container, Engine, procFile } from './containers.ts'
import { BASE_PATH } from './image.ts'
import { imageVariables } from './variables.ts'

const engine = await Engine.build()
afterAll(() => engine[Symbol.asyncDispose]())

const [, HEALTH_CHECK] = engine.image.settings.Healthcheck.Test
const RUOK = 'echo ruok | nc -w 2 localhost 2181 | grep imok'
const BITNAMI_HEALTH = '/opt/bitnami/scripts/zookeeper/healthcheck.sh'
const CONFLUENT = { ZOOKEEPER_CLIENT_PORT: '2181' }
const old = { data: engine.volume('1000:0'), logs: engine.volume('1000:0') }

beforeAll(async () => {
  const container = engine.run('zk', { volumes: { '/data': old.data, '/datalog': old.logs } })
  await container.until(HEALTH_CHECK)
  expect(await container.exec('bin/zkCli.sh create /old kept')).toContain('Created /old')
  expect(await container.stop()).toBe(0)
})

/** A volume as Bitnami's image leaves it: snapshots and logs in one directory, owned by user 1001. */
function bitnamiVolume(): string {
  const volume = engine.volume('0:0', '755')
  for (const from of [old.data, old.logs]) engine.give(from, join(volume, 'data'), '1001:0')
  return volume
}

async function expectOldData(container: Container): Promise<void> {
  await container.until(HEALTH_CHECK)
  expect(await container.exec('zkCli.sh get /old')).toContain('kept\n')
  expect(await container.exec('zkCli.sh create /new')).toContain('Created /new')
  expect(await container.stop()).toBe(0)
}

async function expectEnsemble(members: readonly Container[]): Promise<void> {
  const modes = await Promise.all(members.map(async (member) => /^Mode: (.*)/m.exec(await member.until(HEALTH_CHECK))?.[1]))
  expect(modes.toSorted()).toEqual(['follower', 'follower', 'leader'])
  await members[0]?.until('zkCli.sh create /shared one')
  expect(await members[2]?.until('zkCli.sh get /shared')).toContain('one\n')
  expect(await Promise.all(members.map((member) => member.stop()))).toEqual([0, 0, 0])
}

test("the image has the variables that the chart's tests assume", () => {
  const assumed = Object.entries(imageVariables(BASE_PATH)).map(([name, value]) => `${name}=${value}`)
  expect(engine.image.settings.Env.toSorted()).toEqual(assumed.toSorted())
})

test("under buildah, the image's own command serves a client as the user zookeeper, and stops at its signal", async () => {
  const { Entrypoint, Cmd, StopSignal } = engine.image.settings
  const script = `"$@" >&2 &
    until (${HEALTH_CHECK}) >&2; do kill -0 $! || exit; sleep 0.2; done
    zkCli.sh create /built yes >&2 && zkCli.sh get /built | tail -n 1
    id
    kill -${StopSignal} $!; wait $!; echo "exit code $?"`
  expect((await engine.image.run('bash', '-c', script, 'bash', ...Entrypoint, ...Cmd)).split('\n')).toEqual([
    'yes',
    'uid=1000(zookeeper) gid=1000(zookeeper) groups=1000(zookeeper),0(root)',
    'exit code 0',
  ])
})

interface Compose {
  readonly services: Record<string, { hostname: string; networks: string[]; environment: Record<string, string | number> }>
  readonly networks: Record<string, { driver: string }>
}

test('the three services of compose.yaml find each other by name and are one ensemble', async () => {
  const compose: Compose = parse(readFileSync(join(REPOSITORY, 'docker', 'compose.yaml'), 'utf8'), { merge: true })
  expect(Object.keys(compose.services)).toEqual(['zoo1', 'zoo2', 'zoo3'])
  const start = (name: string): Container => {
    const { hostname, networks = [], environment = {} } = compose.services[name] ?? {}
    expect([hostname, networks.map((network) => compose.networks[network]?.driver)]).toEqual([name, ['bridge']])
    return engine.run(name, {
      variables: Object.fromEntries(Object.entries(environment).map(([key, value]) => [key, `${value}`])),
    })
  }
  // Docker starts the containers one after the other. The first two cannot resolve the third name yet, and are a quorum.
  const first = start('zoo1')
  const second = start('zoo2')
  await Promise.all([first.until(HEALTH_CHECK), second.until(HEALTH_CHECK)])
  expect(await first.exec('zkCli.sh -server zoo2:2181 create /by-name found')).toContain('Created /by-name')
  const third = start('zoo3')
  expect(await third.until(HEALTH_CHECK)).toContain('Mode: follower')
  expect(await first.exec('zkCli.sh -server zoo3:2181 get /by-name')).toContain('found\n')
  await expectEnsemble([first, second, third])
})

test("Bitnami's volume remains owned by user 1001", async () => {
  const volume = bitnamiVolume()
  await expectOldData(
    engine.run('zk', { variables: { ALLOW_ANONYMOUS_LOGIN: 'yes' }, volumes: { '/bitnami/zookeeper': volume } }),
  )
  const folder = join(volume, 'data', 'version-2')
  expect(new Set(readdirSync(folder).map((name) => statSync(join(folder, name)).uid))).toEqual(new Set([1001]))
})

test('a container that cannot switch users reports which user it needs', async () => {
  const container = engine.run('zk', { volumes: { '/bitnami/zookeeper': bitnamiVolume() }, isRestricted: true })
  expect([await container.ended, container.log()]).toEqual([1, expect.stringContaining('--user 1001')])
})

test("a container started as root reuses Bitnami's volume, with a password file that only root can read", async () => {
  const secret = join(engine.volume('0:0'), 'password')
  writeFileSync(secret, 'hidden\n', { mode: 0o600 })
  const logins = { ZOO_ENABLE_AUTH: 'yes', ZOO_SERVER_USERS: 'app', ZOO_CLIENT_USER: 'app' }
  const container = engine.run('zk', {
    user: '0:0',
    command: ['/entrypoint.sh', '/run.sh'],
    variables: { ...logins, ZOO_SERVER_PASSWORDS_FILE: '/run/secrets/a', ZOO_CLIENT_PASSWORD_FILE: '/run/secrets/a' },
    volumes: { '/bitnami/zookeeper': bitnamiVolume(), '/run/secrets/a': secret },
  })
  await container.until(HEALTH_CHECK)
  expect(procFile(`${container.first()}/status`)).toMatch(/^Uid:\s+1000\s+1000/m)
  expect(await container.exec('ZOOCFGDIR=/tmp zkCli.sh create /anonymous')).toBeNull()
  await expectOldData(container)
  expect(container.log()).not.toContain('hidden')
})

test("the pods of Bitnami's chart pass their liveness probe alone, and form one ensemble together", async () => {
  const pod = (ordinal: number): Container =>
    engine.run(`zk-${ordinal}`, {
      user: '1001:1001',
      isRestricted: true,
      entrypoint: ['bash', '-ec', `export ZOO_SERVER_ID=${ordinal + 1}; exec /entrypoint.sh /run.sh`],
      variables: {
        ZOO_DATA_LOG_DIR: '',
        ZOO_SERVERS: 'zk-0:2888:3888::1 zk-1:2888:3888::2 zk-2:2888:3888::3 ',
        ZOO_4LW_COMMANDS_WHITELIST: 'srvr, mntr, ruok',
        ZOO_ENABLE_QUORUM_AUTH: 'yes',
        ZOO_QUORUM_LEARNER_USER: 'peer',
        ZOO_QUORUM_LEARNER_PASSWORD: 'hidden',
        ZOO_QUORUM_SERVER_USERS: 'peer',
        ZOO_QUORUM_SERVER_PASSWORDS: 'hidden',
        ZOOKEEPER_PORT: 'tcp://10.0.0.99:2181',
      },
      volumes: Object.fromEntries(
        ['/bitnami/zookeeper', '/opt/bitnami/zookeeper/conf', '/opt/bitnami/zookeeper/logs'].map((path) => [
          path,
          engine.volume('0:1001'),
        ]),
      ),
    })
  const first = pod(0)
  await first.until(BITNAMI_HEALTH)
  expect([await first.exec(RUOK), await first.exec(HEALTH_CHECK)]).toEqual(['imok\n', null])
  await expectEnsemble([first, pod(1), pod(2)])
})

test("Bitnami's health check fails without a server", async () => {
  expect(await engine.run('zk', { command: [BITNAMI_HEALTH] }).ended).toBe(1)
})

test("Confluent's volumes, flags and health checks work", async () => {
  const data = engine.volume('1000:0')
  const logs = engine.volume('1000:0')
  engine.give(old.data, data, '1000:1000')
  engine.give(old.logs, logs, '1000:1000')
  const container = engine.run('zk', {
    variables: { ZOOKEEPER_CLIENT_PORT: '2181', KAFKA_OPTS: '-Dzookeeper.4lw.commands.whitelist=ruok' },
    volumes: { '/var/lib/zookeeper/data': data, '/var/lib/zookeeper/log': logs },
  })
  await container.until('cub zk-ready localhost:2181 30')
  expect(await container.exec('cub zk-ready localhost:2182 1')).toBeNull()
  expect(await container.exec(RUOK)).toBe('imok\n')
  expect(await container.exec('zookeeper-shell localhost:2181 ls /')).toContain('old')
  await expectOldData(container)
})

test("the server refuses to start with Confluent's snapshots if their logs are missing", async () => {
  const data = engine.volume('1000:0')
  engine.give(old.data, data, '1000:1000')
  const container = engine.run('zk', { variables: CONFLUENT, volumes: { '/var/lib/zookeeper/data': data } })
  expect([await container.ended, container.log()]).toEqual([1, expect.stringContaining('not in /var/lib/zookeeper/log')])
})

test("a user's zoo.cfg may keep the logs in Confluent's snapshot directory", async () => {
  const data = engine.volume('1000:0')
  const conf = engine.volume('1000:0')
  for (const from of [old.data, old.logs]) engine.give(from, data, '1000:1000')
  writeFileSync(join(conf, 'zoo.cfg'), 'dataDir=/var/lib/zookeeper/data\nclientPort=2181\n')
  await expectOldData(engine.run('zk', { variables: CONFLUENT, volumes: { '/var/lib/zookeeper/data': data, '/conf': conf } }))
})

test("a new tree in Confluent's snapshot volume survives the removal of its container", async () => {
  const options = { variables: CONFLUENT, volumes: { '/var/lib/zookeeper/data': engine.volume('1000:0') } }
  for (const line of [HEALTH_CHECK, 'zkCli.sh create /old kept']) {
    const container = engine.run('zk', options)
    await container.until(line)
    expect(await container.stop()).toBe(0)
  }
  await expectOldData(engine.run('zk', options))
})

test("a wrapper script computes the id before Confluent's start script", async () => {
  const script = join(engine.volume('0:0'), 'start.sh')
  writeFileSync(script, '#!/bin/sh\nZOOKEEPER_SERVER_ID=2 exec /etc/confluent/docker/run\n', { mode: 0o755 })
  const variables = { ...CONFLUENT, ZOOKEEPER_SERVERS: 'localhost:2889:3889;zk:2888:3888' }
  const container = engine.run('zk', { command: ['/start.sh'], variables, volumes: { '/start.sh': script } })
  await container.until(BITNAMI_HEALTH)
  expect(await container.exec('cat /data/myid')).toBe('2\n')
  expect(await container.stop()).toBe(0)
})

test('the data of a standalone server is refused for a member with another id', async () => {
  const data = engine.volume('1000:0')
  const logs = engine.volume('1000:0')
  engine.give(old.data, data, '1000:1000')
  engine.give(old.logs, logs, '1000:1000')
  const variables = { ZOOKEEPER_SERVER_ID: '2', ZOOKEEPER_SERVERS: 'localhost:2889:3889;zk:2888:3888' }
  const container = engine.run('zk', { variables, volumes: { '/data': data, '/datalog': logs } })
  expect([await container.ended, container.log()]).toEqual([1, expect.stringContaining('which ran alone')])
})

test('a read-only root needs a volume for the configuration', async () => {
  const container = engine.run('zk', { variables: CONFLUENT, isRestricted: true })
  expect([await container.ended, container.log()]).toEqual([1, expect.stringContaining('a tmpfs at /conf')])
})

test("zookeeper-shell refuses Kafka's TLS configuration file", async () => {
  const container = engine.run('zk', { command: ['zookeeper-shell', 'localhost:2181', '-zk-tls-config-file', '/dev/null'] })
  expect([await container.ended, container.log()]).toEqual([2, expect.stringContaining('Use -client-configuration')])
})

test('SIGUSR2 reaches only a server that handles it', async () => {
  for (const NODE_FLAGS of ['', '--report-on-signal --report-directory=/logs']) {
    const container = engine.run('zk', { variables: { NODE_FLAGS } })
    await container.until(HEALTH_CHECK)
    process.kill(container.first(), 'SIGUSR2')
    await container.until(NODE_FLAGS === '' ? HEALTH_CHECK : 'ls /logs/report.*')
    expect(await container.stop()).toBe(0)
  }
})

test("three members with the command of Confluent's chart are one ensemble", async () => {
  const members = [1, 2, 3].map((id) => {
    const volumes = { '/var/lib/zookeeper/data': engine.volume('1000:0'), '/var/lib/zookeeper/log': engine.volume('1000:0') }
    const servers = 'cp1:2888:3888;cp2:2888:3888;cp3:2888:3888'.replace(`cp${id}`, '0.0.0.0')
    return engine.run(`cp${id}`, {
      command: ['bash', '-c', `ZOOKEEPER_SERVER_ID=${id} /etc/confluent/docker/run`],
      variables: { ZOOKEEPER_CLIENT_PORT: '2181', ZOOKEEPER_SERVER_ID: `cp${id}`, ZOOKEEPER_SERVERS: servers },
      volumes,
    })
  })
  await expectEnsemble(members)
})

test("three members with the official image's entry point and old list of servers are one ensemble", async () => {
  const servers = [1, 2, 3].map((id) => `server.${id}=zoo${id}:2888:3888`).join(' ')
  const members = [1, 2, 3].map((id) =>
    engine.run(`zoo${id}`, {
      entrypoint: ['/docker-entrypoint.sh', 'zkServer.sh', 'start-foreground'],
      variables: { ZOO_MY_ID: String(id), ZOO_SERVERS: servers },
    }),
  )
  await expectEnsemble(members)
})

test.each([0, 20, 50, 100, 150, 200, 300, 400, 600])('SIGTERM stops a container %i ms after it was started', async (delayMs) => {
  const container = engine.run('zk', {})
  const hasHandler = (): boolean => {
    const caught = /^SigCgt:\s+\w+(\w{4})$/m.exec(procFile(`${container.first()}/status`))?.[1] ?? '0'
    return (Number.parseInt(caught, 16) & (1 << 14)) !== 0
  }
  while (!hasHandler()) await setImmediate()
  await new Promise((resolve) => setTimeout(resolve, delayMs))
  expect([0, 143]).toContain(await container.stop())
})
