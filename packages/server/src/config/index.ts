// The parts of the configuration that the command and the testing kit use.

export { rules } from '@tskeeper/protocol/basics'
export { entryOfFileKey, entryOfProperty } from './config-table.ts'
export { redactFlagName, shownLine, shownValue } from './hidden-secrets.ts'
export { hoursOf } from './hours.ts'
export { type ConfigSources, directoryNames, loadConfig } from './load-config.ts'
export { findLogFormat, type LauncherLog, launcherLogIn } from './log-format.ts'
export { formatProperty, parseProperties } from './properties-file.ts'
export type { ServerConfig, SnapshotCompression } from './server-config.ts'
export { decodeJavaInteger, fileKeys, mergeSettings } from './settings.ts'
export { type LaunchArguments, parseLaunchArguments } from './system-properties.ts'
