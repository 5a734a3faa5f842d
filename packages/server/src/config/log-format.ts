// Finds `log.format` before the configuration is loaded, because the log begins earlier, and must also report a configuration
// that cannot be loaded.

import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { decodeFile } from '@tskeeper/storage/disk/text-file'
import { ConsoleLogger, type LogFormat } from '../runtime/node/console-logger.ts'
import { isRegularFile } from '../runtime/node/system-info.ts'
import { WALL_CLOCK } from '../runtime/node/wall-clock.ts'
import { lastValueByKey, readPropertyLines } from './properties-file.ts'

/** Formats the messages of a program that starts the server and shares its log. */
export interface LauncherLog {
  readonly format: LogFormat
  wrap(level: 'INFO' | 'WARN' | 'ERROR', text: string): string
}

const KEY = 'log.format'

/** The format that the system properties and the files ask for. Later files win. Never throws. */
export function findLogFormat(properties: ReadonlyMap<string, string>, paths: readonly string[]): LogFormat {
  return logFormatOf(paths.map(valueIn).findLast((value) => value !== null) ?? properties.get(`zookeeper.${KEY}`) ?? '')
}

export function logFormatOf(value: string): LogFormat {
  return value.trim().toLowerCase() === 'json' ? 'json' : 'text'
}

export function launcherLogIn(format: LogFormat): LauncherLog {
  return new ConsoleLogger({ format, level: 'OFF', component: 'launcher', clock: WALL_CLOCK, write: () => {} })
}

function valueIn(path: string): string | null {
  try {
    // Read only regular files. A pipe can be read only once, and loading the configuration needs it.
    if (!isRegularFile(path)) return null
    // Parse only the lines with `log.format`, so that a syntax error elsewhere does not hide the setting.
    const lines = decodeFile(new NodeDisk().readFile(path))
      .split('\n')
      .filter((line) => line.includes(KEY))
    return lastValueByKey(readPropertyLines(lines.join('\n'), path)).get(KEY) ?? null
  } catch {
    // Ignore the error here: `loadConfig` reports it later.
    return null
  }
}
