// In-memory files and a recording logger for the configuration tests.

import { dirname } from 'node:path'
import type { Logger } from '@tskeeper/protocol/basics'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { type ConfigSources, configFromProperties, loadConfig } from '../../src/config/load-config.ts'
import type { ServerConfig } from '../../src/config/server-config.ts'

export interface LoadedConfig {
  readonly config: ServerConfig
  readonly log: RecordingLogger
}

export interface ConfigInputs {
  /** Further files by absolute path. */
  readonly files?: Readonly<Record<string, string>>
  readonly properties?: Readonly<Record<string, string>>
}

/** Loads `/srv/conf/zoo.cfg` with this text, as the server does, from the working directory `/srv`. */
export function load(text: string, given: ConfigInputs = {}): LoadedConfig {
  return loadPath('/srv/conf/zoo.cfg', { ...given, files: { '/srv/conf/zoo.cfg': text, ...given.files } })
}

export function loadPath(path: string, given: ConfigInputs): LoadedConfig {
  const log = new RecordingLogger()
  return { config: loadConfig(path, sources(given, log)), log }
}

export function loadProperties(properties: Readonly<Record<string, string>>, given: ConfigInputs = {}): LoadedConfig {
  const log = new RecordingLogger()
  return { config: configFromProperties(new Map(Object.entries(properties)), sources(given, log)), log }
}

/** Catches the error for an invalid configuration, and returns its exit code, message and cause. */
export function catchConfigError(attempt: () => unknown): { exitCode: number; message: string; cause: string } {
  try {
    attempt()
  } catch (error) {
    if (!(error instanceof StartupError)) throw error
    return {
      exitCode: error.exitCode,
      message: error.message,
      cause: error.cause instanceof Error ? error.cause.message : String(error.cause),
    }
  }
  throw new Error('the configuration was accepted')
}

/** The log lines of one level. */
export function linesAt(log: RecordingLogger, level: 'info' | 'warn' | 'error'): string[] {
  return log.lines.filter((line) => line.startsWith(`${level} `)).map((line) => line.slice(level.length + 1))
}

function sources(given: ConfigInputs, logger: Logger): ConfigSources {
  const disk = new MemoryDisk()
  for (const [path, text] of Object.entries(given.files ?? {})) {
    disk.makeDirectory(dirname(path))
    disk.writeFile(path, Buffer.from(text, 'latin1'))
  }
  return { disk, logger, workingDirectory: '/srv', properties: new Map(Object.entries(given.properties ?? {})) }
}
