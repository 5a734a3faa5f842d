// The data directories of this machine's server.

import { accessSync, constants } from 'node:fs'
import { resolve } from 'node:path'
import { CommandError } from '../command/command-error.ts'
import { configuredDirectory } from '../command/config-values.ts'
import type { Environment } from '../command/environment.ts'
import { readLaunchSettings } from '../command/launch-settings.ts'

/** Whether this machine's zoo.cfg names a data directory that the user may read. */
export function hasReadableLocalDataDirectory(environment: Environment): boolean {
  try {
    accessSync(resolve(environment.workingDirectory, configuredLocation(environment).dataDir), constants.R_OK | constants.X_OK)
    return true
  } catch {
    return false
  }
}

/** The directories in this machine's zoo.cfg. */
export function configuredLocation(environment: Environment): { readonly dataDir: string; readonly dataLogDir: string | null } {
  const settings = readLaunchSettings({ configDirectory: null, configFile: null }, environment)
  const dataDir = configuredDirectory(settings, 'dataDir')
  if (dataDir !== null) return { dataDir, dataLogDir: configuredDirectory(settings, 'dataLogDir') }
  throw new CommandError(`${settings.configPath} has no dataDir. Name a data directory with --data`)
}
