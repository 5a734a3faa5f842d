// Tests the image and the ensemble in docker/ without Docker. The release files are laid out as in the Dockerfile, the variables
// come from compose.yaml, and each server has its own network namespace.

import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { ContainerNetwork } from './container-network.ts'
import { CleanMachine, REPOSITORY, released } from './released.ts'

interface Service {
  readonly hostname: string
  readonly networks: readonly string[]
  readonly environment: Readonly<Record<string, string | number>>
}

interface Compose {
  readonly services: Readonly<Record<string, Service>>
  readonly networks: Readonly<Record<string, { readonly driver: string }>>
}

const compose = parse(readFileSync(join(REPOSITORY, 'docker', 'compose.yaml'), 'utf8'), { merge: true }) as Compose
const dockerfile = readFileSync(join(REPOSITORY, 'docker', 'Dockerfile'), 'utf8')

/** The arguments of an instruction in the Dockerfile. */
function instruction(pattern: RegExp): string {
  const text = pattern.exec(dockerfile)?.[1]
  if (text === undefined) throw new Error(`the Dockerfile has nothing like ${pattern}`)
  return text
}

test('three containers on a bridge network find each other by name and are one ensemble', async () => {
  using machine = new CleanMachine()
  const archive = released(/^tskeeper-[\d.]+\.tar\.gz$/)
  await machine.must('tar', '-xzf', archive, '-C', machine.home)
  const programs = join(machine.home, basename(archive, '.tar.gz'), 'bin')
  const names = Object.keys(compose.services)
  expect(names).toEqual(['zoo1', 'zoo2', 'zoo3'])

  const variables = (name: string): Record<string, string> => {
    const { hostname, networks, environment } = compose.services[name] as Service
    expect([hostname, networks.map((network) => compose.networks[network]?.driver)]).toEqual([name, ['bridge']])
    const own = Object.fromEntries(
      ['CONF', 'DATA', 'DATA_LOG', 'LOG'].map((directory) => [`ZOO_${directory}_DIR`, join(machine.home, name, directory)]),
    )
    const given = Object.fromEntries(Object.entries(environment).map(([key, value]) => [key, String(value)]))
    return { ...machine.environment, PATH: `${programs}:${machine.environment['PATH']}`, ...own, ...given }
  }
  // `docker exec` starts without the entrypoint. The launchers find the configuration through the image's variables.
  expect(instruction(/ ZOOCFGDIR=(\S+)/)).toBe(instruction(/ ZOO_CONF_DIR=(\S+)/))
  // Run the image's own command, but name the launcher by its path. For a plain `zkServer.sh`, the entrypoint would drop root.
  const entrypoint = basename((JSON.parse(instruction(/^ENTRYPOINT (.*)$/m)) as string[])[0] ?? '')
  const [launcher = '', ...words] = JSON.parse(instruction(/^CMD (\[.*)$/m)) as string[]
  const command = [join(REPOSITORY, 'docker', entrypoint), join(programs, launcher), ...words]
  const healthCheck = ['sh', '-c', instruction(/^HEALTHCHECK .* CMD (.*)$/m)]

  await using network = new ContainerNetwork(machine.home)
  const untilHealthy = async (name: string): Promise<string> => {
    for (;;) {
      const { exitCode, output } = await network.run(name, healthCheck, variables(name))
      if (exitCode === 0) return /^Mode: (.*)$/m.exec(output)?.[1] ?? output
    }
  }
  const shell = (...line: string[]) => network.run('zoo1', ['zkCli.sh', ...line], variables('zoo1'))

  // Docker starts the containers one after the other. The first two cannot resolve the third name yet, and are enough for a
  // quorum.
  for (const name of ['zoo1', 'zoo2']) {
    network.join(name)
    network.start(name, command, variables(name)).stdout?.resume()
  }
  expect((await Promise.all(['zoo1', 'zoo2'].map(untilHealthy))).toSorted()).toEqual(['follower', 'leader'])
  expect((await shell('-server', 'zoo2:2181', 'create', '/by-name', 'found')).output).toContain('Created /by-name')
  network.join('zoo3')
  network.start('zoo3', command, variables('zoo3')).stdout?.resume()
  expect(await untilHealthy('zoo3')).toBe('follower')
  expect((await shell('-server', 'zoo3:2181', 'sync', '/')).exitCode).toBe(0)
  expect((await shell('-server', 'zoo3:2181', 'get', '/by-name')).output).toContain('found\n')
})
