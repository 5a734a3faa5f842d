// The TLS credentials that `status` tries on a TLS-only server: those in TSKEEPER_CERT or CLIENT_JVMFLAGS, and the server's own.

import type { ConnectionOptions } from 'node:tls'
import { loadOwnPortOptions } from '@tskeeper/server/internal/tools'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import type { Environment } from '../command/environment.ts'
import type { LaunchSettings } from '../command/launch-settings.ts'
import { ConnectSettings } from '../connect/settings.ts'

/**
 * Yields the client's credentials first, then those of `ssl.client.keyStore` and `ssl.keyStore`. Credentials that fail to load are ignored.
 */
export async function* tlsIdentities(settings: LaunchSettings, environment: Environment): AsyncGenerator<ConnectionOptions> {
  const client = await orNull(() => new ConnectSettings({}, environment).identity())
  if (client?.key !== undefined) {
    const { certificate, key, passphrase } = client
    // The server's certificate is not verified, because the request contains no secret.
    yield { cert: buffers(certificate), key: buffers(key), passphrase, rejectUnauthorized: false }
  }
  const { variables, workingDirectory } = environment
  const own = { configPath: settings.configPath, environment: variables, workingDirectory, disk: new NodeDisk() }
  const asClient = await orNull(() => loadOwnPortOptions({ ...own, isClientKeyPreferred: true }))
  yield { ...asClient, rejectUnauthorized: false }
  const asServer = await orNull(() => loadOwnPortOptions(own))
  if (asServer?.cert !== asClient?.cert) yield { ...asServer, rejectUnauthorized: false }
}

type Pem = string | Uint8Array

function buffers(pem: Pem | readonly Pem[] | undefined): Buffer[] | undefined {
  return pem === undefined ? undefined : [pem].flat().map((text) => Buffer.from(text as string))
}

async function orNull<T>(attempt: () => Promise<T>): Promise<T | null> {
  try {
    return await attempt()
  } catch {
    return null
  }
}
