// `tskeeper pod start`: runs a member of an ensemble as process 1 of a pod of the chart in conf/kubernetes.
//
// The StatefulSet's size determines the membership, and each pod keeps reconciling the two. SIGTERM stops the server only when
// the ensemble no longer needs it. SIGINT stops it at once.

import { EventEmitter } from 'node:events'
import type { LauncherLog } from '@tskeeper/server/internal/config/index'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { launcherLog, reportLauncherFailure } from '../server/launcher-log.ts'
import { podDiskChoices } from './pod-disk-choices.ts'
import {
  findDynamicConfigFile,
  podConfigPath,
  readOrCreatePassword,
  writeInitialMembership,
  writePodConfig,
} from './pod-files.ts'
import { PodReconciler } from './pod-reconciler.ts'
import { type PodSettings, readPodSettings } from './pod-settings.ts'

export async function runPod([verb, ...rest]: readonly string[], environment: Environment): Promise<number> {
  if (rest.length > 0 || verb !== 'start') throw new CommandError(`Usage: tskeeper pod start, not ${[verb, ...rest].join(' ')}`)
  const pod = readPodSettings(environment)
  const log = launcherLog(environment.variables, [pod.settingsPath, pod.secretSettingsPath ?? []].flat())
  return start(pod, log).catch((error: unknown) => reportLauncherFailure(error, log, environment))
}

async function start(pod: PodSettings, log: LauncherLog): Promise<number> {
  const member = new PodReconciler(pod, (text) => writeToStandardError(log.wrap('INFO', text)))
  const signals = new EventEmitter()
  process.on('SIGTERM', () => member.end())
  process.on('SIGINT', () => signals.emit('SIGINT') || process.exit(0))
  const { runServer, writeToStandardError } = await import('@tskeeper/server/internal/launcher-api')
  void member.monitorPods()
  let membersFile = findDynamicConfigFile(pod)
  if (membersFile === null) {
    const members = await member.firstMembers()
    if (members === null) return 0
    membersFile = writeInitialMembership(pod, members)
  }
  // Read the password only once. The Secret may change while the pod runs, but the server accepts only the password that it
  // started with.
  const password = readOrCreatePassword(pod)
  writePodConfig(pod, membersFile, password)
  const supervisor = { kind: 'pod', choices: podDiskChoices(pod) } as const
  const ended = runServer([podConfigPath(pod)], { signals, intent: () => member.intent, supervisor })
  void member.reconcileUntilStopped(password).then(() => signals.emit('SIGTERM'))
  return ended
}
