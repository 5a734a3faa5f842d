// Installs the optional packages beside the tarball, with the commands of the manual.

import { appendFileSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TraceCollector } from '../../support/trace-collector.ts'
import { until, untilServing } from '../../support/waiting.ts'
import { commandsOf, follow, INSTALL_PAGE, machineWithNpm } from './install-steps.ts'
import { type CleanMachine, makePrivate, REPOSITORY } from './released.ts'

let machine: CleanMachine
let project: string

beforeAll(async () => {
  machine = machineWithNpm('12')
  project = join(machine.home, 'project')
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{ "name": "project", "private": true }')
  await follow(machine, project, [
    // The global setup has packed the tarballs.
    ...commandsOf(INSTALL_PAGE, 'npm install').slice(1),
    ...commandsOf(INSTALL_PAGE, 'tskeeper-kerberos'),
    ...commandsOf(INSTALL_PAGE, 'tskeeper-opentelemetry'),
  ])
}, 300_000)

afterAll(() => machine[Symbol.dispose]())

test("the Kerberos package fits the client's types, and calls the system's library without an install script", async () => {
  writeFileSync(join(project, 'krb5.conf'), '[libdefaults]\ndefault_realm = EXAMPLE.TEST\n')
  writeFileSync(
    join(project, 'main.mts'),
    `import { Kerberos, kerberos } from '@tskeeper/kerberos'
    import { connect } from 'tskeeper/client'
    export const login = () => connect('localhost', { sasl: kerberos() })
    const library = new Kerberos({ configFile: 'krb5.conf' })
    console.log((await library.defaults()).realm)
    library.close()`,
  )
  const compiler = join(REPOSITORY, 'node_modules/typescript/bin/tsc')
  await machine.mustIn(project, 'node', compiler, '--noEmit', '--strict', '--module', 'nodenext', 'main.mts')
  expect(await machine.mustIn(project, 'node', 'main.mts')).toMatchObject({ stdout: 'EXAMPLE.TEST\n', stderr: '' })
})

test("the tarball's server sends traces", async () => {
  using collector = new TraceCollector()
  const command = join(project, 'node_modules/.bin/tskeeper')
  const configPath = join(project, 'zoo.cfg')
  copyFileSync(join(REPOSITORY, 'conf/zoo_sample.cfg'), configPath)
  const port = await makePrivate(configPath, join(project, 'data'))
  appendFileSync(configPath, `admin.enableServer=false\ntracing.endpoint=${await collector.listen()}\ntracing.thresholdMs=0\n`)
  await machine.must(command, 'server', 'start', configPath)
  try {
    await untilServing(port)
    await machine.must(command, 'shell', '-server', `127.0.0.1:${port}`, 'create', '/traced')
    await until(() => collector.received.includes('/traced'), 'the trace arrives')
  } finally {
    await machine.must(command, 'server', 'stop', configPath)
  }
})
