// Opens the session of a command that works at the client port.

import { type ClientOptions, isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import { CommandError } from './command-error.ts'
import { type Environment, mentionsSecureFlag } from './environment.ts'
import { readCredentials } from './shell/shell-credentials.ts'

const SESSION_TIMEOUT_MS = 30_000
const CONNECT_DEADLINE_MS = 15_000

export const CLIENT_CONFIGURATION_OPTION = {
  value: 'FILE',
  help: 'a properties file with zookeeper.client.secure and zookeeper.ssl.*',
} as const

export interface SessionValues {
  readonly auth?: string | readonly string[] | undefined
  readonly 'client-configuration'?: string | undefined
}

/** The logins and TLS settings, read as the shell reads them. */
export async function clientOptions(values: SessionValues, environment: Environment): Promise<ClientOptions> {
  const logins = readCredentials([values.auth ?? []].flat(), environment.variables)
  const file = values['client-configuration']
  const base: ClientOptions = { sessionTimeoutMs: SESSION_TIMEOUT_MS, ...logins }
  if (file === undefined && !mentionsSecureFlag(environment)) return base
  const { readClientConfiguration } = await import('./shell/client-configuration.ts')
  return { ...(await readClientConfiguration(file ?? null, environment)), ...base }
}

/** Returns a connected client, which the caller closes. Throws a `CommandError` that names the servers. */
export async function openSession(
  servers: string,
  options: ClientOptions,
  deadlineMs: number = CONNECT_DEADLINE_MS,
): Promise<ZooKeeper> {
  let client: ZooKeeper | null = null
  try {
    client = new ZooKeeper(servers, options)
    await client.connect({ deadlineMs })
    return client
  } catch (error) {
    await client?.close()
    if (!isZooKeeperError(error)) throw error
    throw new CommandError(error.message.includes(servers) ? error.message : `Cannot connect to ${servers}: ${error.message}`)
  }
}
