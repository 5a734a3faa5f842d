// Opens the session of a command that works at the client port.

import { type ClientOptions, ZooKeeper } from '@tskeeper/client'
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

/** Returns a connected client, which the caller closes. */
export async function openSession(
  servers: string,
  options: ClientOptions,
  deadlineMs: number = CONNECT_DEADLINE_MS,
): Promise<ZooKeeper> {
  const client = new ZooKeeper(servers, options)
  try {
    await client.connect({ deadlineMs })
    return client
  } catch (error) {
    await client.close()
    throw error
  }
}
