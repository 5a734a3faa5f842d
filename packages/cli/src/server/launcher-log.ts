// The messages of the launchers that share a log with the server: `start-foreground`, the container's entry point and the pod.

import { messageOf } from '@tskeeper/protocol/basics'
import { findLogFormat, type LauncherLog, launcherLogIn, parseLaunchArguments } from '@tskeeper/server/internal/launcher-api'
import type { Environment } from '../command/environment.ts'

/** Formats messages as a server with these variables and configuration files formats its log. */
export function launcherLog(variables: Environment['variables'], paths: readonly string[]): LauncherLog {
  return launcherLogIn(findLogFormat(parseLaunchArguments([], variables).properties, paths))
}

/** Reports a launcher's failure as JSON and returns the exit code. For a text log it rethrows, as any command does. */
export function reportLauncherFailure(error: unknown, log: LauncherLog, environment: Environment): number {
  if (log.format === 'text') throw error
  environment.error(log.wrap('ERROR', messageOf(error)))
  return 1
}
