// The exports of `@tskeeper/server/config`.

export { nearestName, rules } from '@tskeeper/protocol/basics'
export { type ConfFacts, confOutput, describeListener, ensembleConfOutput } from './conf-output.ts'
export { entryOfFileKey, entryOfProperty } from './config-table.ts'
export { explainConfig } from './explain-config.ts'
export { shownLine, shownValue } from './hidden-secrets.ts'
export { hoursOf } from './hours.ts'
export { type ConfigSources, configFromProperties, directoryNames, EXIT_BAD_CONFIG, loadConfig } from './load-config.ts'
export { findLogFormat, type LauncherLog, launcherLogIn } from './log-format.ts'
export { formatProperty, parseProperties } from './properties-file.ts'
export type { ServerConfig, SnapshotCompression } from './server-config.ts'
export { fileKeys } from './settings.ts'
export { type LaunchArguments, parseLaunchArguments } from './system-properties.ts'
