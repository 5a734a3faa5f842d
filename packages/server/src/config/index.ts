// The parts of the configuration that the command and the testing kit use.

export { rules } from '@tskeeper/protocol/basics'
export { entryOfFileKey, entryOfProperty } from './config-table.ts'
export { listeningPorts } from './listening-ports.ts'
export { type ConfigSources, directoryNames, loadConfig } from './load-config.ts'
export type { LauncherLog } from './log-format.ts'
export { hoursOf } from './parse-hours.ts'
export { decodeProperties, formatProperty, parseProperties } from './properties-file.ts'
export { redactFlagName, shownLine, shownValue } from './secret-redaction.ts'
export type { ServerConfig, SnapshotCompression } from './server-config.ts'
export { decodeJavaInteger, fileKeys, mergeSettings } from './settings.ts'
export { type LaunchArguments, parseLaunchArguments } from './system-properties.ts'
