// The entry of the server's bundle. A launcher that runs a server in its own process imports from here, so that no code loads twice.

export { findLogFormat, type LauncherLog, launcherLogIn } from './config/log-format.ts'
export { parseLaunchArguments } from './config/system-properties.ts'
export * from './main.ts'
export type { DiskChoices } from './runtime/runtime.ts'
