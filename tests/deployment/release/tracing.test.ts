import { appendFileSync, copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { TraceCollector } from '../../support/trace-collector.ts'
import { until, untilServing } from '../../support/waiting.ts'
import { CleanMachine, makePrivate, released } from './released.ts'

test("the archive's server names the missing exporter package, and sends traces once it is installed", async () => {
  using machine = new CleanMachine({ isOnline: true })
  using collector = new TraceCollector()
  const { home } = machine
  await machine.must('tar', '-xzf', released(/^tskeeper-[\d.]+\.tar\.gz$/), '--strip-components=1')
  const server = join(home, 'bin/zkServer.sh')
  const configPath = join(home, 'conf/zoo.cfg')
  copyFileSync(join(home, 'conf/zoo_sample.cfg'), configPath)
  const port = await makePrivate(configPath, join(home, 'data'))
  appendFileSync(configPath, `admin.enableServer=false\ntracing.endpoint=${await collector.listen()}\ntracing.thresholdMs=0\n`)

  const refused = await machine.run(server, 'start-foreground')
  expect(refused.stdout).toContain('tracing.endpoint needs the package @tskeeper/opentelemetry')
  expect(refused.exitCode).toBe(2)
  const examined = await machine.run(join(home, 'bin/tskeeper'), 'doctor', '--admin', `127.0.0.1:${port}`, '--config', configPath)
  expect(examined.stdout).toContain('@tskeeper/opentelemetry')

  await machine.must('npm', 'install', '--prefer-offline', '--no-audit', '--prefix', home, released(/^tskeeper-opentelemetry-/))
  await machine.must(server, 'start')
  try {
    await untilServing(port)
    await machine.must(join(home, 'bin/zkCli.sh'), '-server', `127.0.0.1:${port}`, 'create', '/traced')
    await until(() => collector.received.includes('/traced'), 'the trace arrives')
  } finally {
    await machine.must(server, 'stop')
  }
})
