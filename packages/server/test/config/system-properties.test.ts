import { expect, test } from 'vitest'
import { parseLaunchArguments, warnOfJavaAgents } from '../../src/config/system-properties.ts'
import { linesAt, load } from './config-fixtures.ts'

test('properties come from the environment and the arguments, and the last one wins', () => {
  const environment = { SERVER_JVMFLAGS: '-Xmx512m -Da=1 -Db=1 -Dc=1', JVMFLAGS: '-Db=2 -Dc=2' }
  const launch = parseLaunchArguments(['-Dc=3', 'zoo.cfg'], environment)
  expect(launch.properties).toEqual(
    new Map([
      ['a', '1'],
      ['b', '2'],
      ['c', '3'],
    ]),
  )
  expect(launch.rest).toEqual(['zoo.cfg'])
})

test('JVM options other than properties are ignored', () => {
  const launch = parseLaunchArguments([], { JVMFLAGS: '-Xms1g -XX:+UseG1GC\n -Djava.net.preferIPv4Stack=true  -D ' })
  expect(launch.properties).toEqual(new Map([['java.net.preferIPv4Stack', 'true']]))
})

test('ZOO_LOG_DIR is the default for the property zookeeper.log.dir', () => {
  expect(parseLaunchArguments([], { ZOO_LOG_DIR: '/logs' }).properties.get('zookeeper.log.dir')).toBe('/logs')
  const launch = parseLaunchArguments([], { ZOO_LOG_DIR: '/logs', JVMFLAGS: '-Dzookeeper.log.dir=/other' })
  expect(launch.properties.get('zookeeper.log.dir')).toBe('/other')
})

test('a property value may be empty or contain an equals sign', () => {
  const launch = parseLaunchArguments(['-Dempty', '-Dnone=', '-Dsuper=super:abc='], {})
  expect(Object.fromEntries(launch.properties)).toEqual({ empty: '', none: '', super: 'super:abc=' })
})

test('quotes around a value inside the variable are removed', () => {
  const launch = parseLaunchArguments([], { JVMFLAGS: `-Da="x" -Db='y' -Dc="` })
  expect(Object.fromEntries(launch.properties)).toEqual({ a: 'x', b: 'y', c: '"' })
})

test('Java agents are found in all variables that Java reads, and their options are omitted', () => {
  const launch = parseLaunchArguments(['-javaagent:a.jar', 'zoo.cfg'], {
    SERVER_JVMFLAGS: '-Xmx1g -javaagent:/opt/b.jar=7000:secret.yaml -Dcom.sun.management.jmxremote.port=9999',
    JAVA_TOOL_OPTIONS: '"-javaagent:c.jar=secret"',
    JMXPORT: '9999',
  })
  expect(launch.rest).toEqual(['zoo.cfg'])
  expect(launch.agents).toEqual([
    '-javaagent:/opt/b.jar in SERVER_JVMFLAGS',
    '-Dcom.sun.management.jmxremote.port in SERVER_JVMFLAGS',
    '-javaagent:c.jar in JAVA_TOOL_OPTIONS',
    '-javaagent:a.jar',
    'JMXPORT',
  ])
})

test.each([
  ['admin.serverPort=8081', /at \/metrics on port 8081, the admin server.*metricsProvider\.httpPort$/],
  ['admin.enableServer=false', /JMX\. For Prometheus metrics at \/metrics, set metricsProvider\.className=/],
  ['metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider', /at \/metrics on port 7000$/],
])('with %s the warning about a Java agent says where to find metrics', (line, advice) => {
  const { config, log } = load(`dataDir=/d\n${line}\n`)
  warnOfJavaAgents(['-javaagent:a.jar'], config, log)
  expect(linesAt(log, 'warn')).toEqual([expect.stringMatching(advice)])
})

test("Java's own variables may quote any part of a flag, and JVMFLAGS wins over them", () => {
  const { properties } = parseLaunchArguments([], {
    JAVA_TOOL_OPTIONS: `-Xmx1g "-Da=x y" -Db='1 "2"' -Dc=1`,
    JDK_JAVA_OPTIONS: '-Dc=2 -Dd=2',
    _JAVA_OPTIONS: '-Dd=3 -De=3',
    JVMFLAGS: '-De=4',
  })
  expect(Object.fromEntries(properties)).toEqual({ a: 'x y', b: '1 "2"', c: '2', d: '3', e: '4' })
})
