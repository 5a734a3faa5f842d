// Creates a TLS network from the settings. Shared by TLS for clients and TLS between servers.

import { messageOf } from '@tskeeper/protocol/basics'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import type { TlsSettings } from '../../config/tls-settings.ts'
import type { Runtime } from '../../runtime/runtime.ts'
import type { HandshakeGate, SecureNetwork, TlsOptions } from '../../runtime/tls.ts'
import { loadTlsOptions } from './key-material.ts'

const EXIT_BAD_CONFIG = 2

/** The phrases that describe a use of TLS in error messages. */
export interface TlsPurpose {
  /** For example `TLS for clients`. */
  readonly name: string
  /** Why a key is required, for example `the admin server uses HTTPS`. */
  readonly need: string
  /** The settings to check, for example `ssl.*`. */
  readonly settings: string
}

/** Loads the TLS options of a listener. Throws a `StartupError` if a file is unusable or there is no private key. */
export function loadListenerTlsOptions(settings: TlsSettings, { need }: Pick<TlsPurpose, 'need'>, disk: Disk): TlsOptions {
  const options = loadTlsOptions(settings, disk)
  if (options.identity !== null) return options
  throw new StartupError(
    `${settings.keyStore.key}.location is not set: ${need}, which needs a private key; set it to a file with the key and its certificate`,
    EXIT_BAD_CONFIG,
  )
}

/** Rejects with a `StartupError` if the settings or files are unusable. */
export async function openSecureNetwork(
  settings: TlsSettings,
  purpose: TlsPurpose,
  runtime: Runtime,
  gate: HandshakeGate,
): Promise<{ readonly network: SecureNetwork; readonly options: TlsOptions }> {
  const options = loadListenerTlsOptions(settings, purpose, runtime.disk)
  if (runtime.tls === undefined)
    throw new StartupError('TLS is configured, but this runtime does not support it', EXIT_BAD_CONFIG)
  const network = await runtime.tls.secure(options, gate).catch((cause: unknown) => {
    const message = `${purpose.name} cannot be set up: ${messageOf(cause)}; check the settings ${purpose.settings}`
    throw new StartupError(message, EXIT_BAD_CONFIG, { cause })
  })
  return { network, options }
}
