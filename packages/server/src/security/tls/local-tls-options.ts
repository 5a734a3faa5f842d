// TLS options for a command that connects to the server on the same machine. The command uses the server's own configuration and
// key, so it needs no further settings if the server trusts its own certificate.

import { silentLogger } from '@tskeeper/protocol/basics'
import { type ConfigSources, loadConfig } from '../../config/load-config.ts'
import { parseLaunchArguments } from '../../config/system-properties.ts'
import { outgoingTls } from '../../config/tls-settings.ts'
import { secureContextOptions } from '../../runtime/node/tls-acceptor.ts'
import { loadTlsOptions } from './key-material.ts'

export interface OwnPortSources extends Pick<ConfigSources, 'disk' | 'workingDirectory'> {
  readonly configPath: string
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Present the certificate of `ssl.client.keyStore`, if that is set, instead of the one of `ssl.keyStore`. */
  readonly isClientKeyPreferred?: boolean
}

/** Options for `tls.connect`. */
export type LocalTlsOptions = ReturnType<typeof secureContextOptions>

/** Throws a `StartupError` if the configuration or its keys cannot be used. */
export function localTlsOptions(sources: OwnPortSources): LocalTlsOptions {
  const { configPath, environment, disk, workingDirectory, isClientKeyPreferred } = sources
  const { properties } = parseLaunchArguments([], environment)
  const { clientTls } = loadConfig(configPath, { disk, workingDirectory, properties, logger: silentLogger })
  const { keyStore } = isClientKeyPreferred ? outgoingTls(clientTls) : clientTls
  return secureContextOptions(loadTlsOptions({ ...clientTls, keyStore }, disk))
}
