/**
 * @deprecated `@tskeeper/server/config` remains for existing programs, and gains no exports.
 * @packageDocumentation
 */

export { nearestName, rules } from '@tskeeper/protocol/basics'
export { type ConfFacts, confOutput, describeListener, ensembleConfOutput } from '../config/conf-output.ts'
export { entryOfFileKey, entryOfProperty } from '../config/config-table.ts'
export { explainConfig } from '../config/explain-config.ts'
export { type ConfigSources, configFromProperties, directoryNames, EXIT_BAD_CONFIG, loadConfig } from '../config/load-config.ts'
export { findLogFormat, type LauncherLog, launcherLogIn } from '../config/log-format.ts'
export { hoursOf } from '../config/parse-hours.ts'
export { formatProperty, parseProperties } from '../config/properties-file.ts'
export { shownLine, shownValue } from '../config/secret-redaction.ts'
export type { ServerConfig, SnapshotCompression } from '../config/server-config.ts'
export { fileKeys } from '../config/settings.ts'
export { type LaunchArguments, parseLaunchArguments } from '../config/system-properties.ts'
