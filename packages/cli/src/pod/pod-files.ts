// The files of a server in a pod. They are on its volume, so that the list of members survives the pod:
//
//   <dataDir>/myid
//   <dataDir>/conf/zoo.cfg            regenerated from the chart's settings at each start
//   <dataDir>/conf/zoo.cfg.dynamic.*  the membership, written by the server
//   <dataDir>/conf/password           the password of this server's `super` user, unless a Secret provides one

import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { formatProperty } from '@tskeeper/server/internal/config/index'
import { generateDigest } from '@tskeeper/server/internal/tools'
import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import { beginAwaitingLeader } from '@tskeeper/storage/directory/quarantine/history-switch'
import { writeFileAtomically } from '@tskeeper/storage/disk/atomic-file'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { readText } from '@tskeeper/storage/disk/text-file'
import { CommandError } from '../command/command-error.ts'
import { readPropertiesFile } from '../command/config-values.ts'
import { nonEmptyOrNull } from '../command/launch-settings.ts'
import { MEMBER_PASSWORD_KEY } from '../init/inherited-settings.ts'
import { hasDataMark } from './data-mark.ts'
import { type PodSettings } from './pod-settings.ts'

export function podConfigPath({ dataDir }: PodSettings): string {
  return `${dataDir}/conf/zoo.cfg`
}

/** The file with the last membership that this server knew; null on a new disk. */
export function findDynamicConfigFile(pod: PodSettings): string | null {
  const path = readPropertiesFile(podConfigPath(pod))?.get('dynamicConfigFile')
  return path !== undefined && existsSync(path) ? path : null
}

/** The file that an operator creates to let a server start with an empty disk. The server deletes it after use. */
export function initializeMarkerPath({ dataDir }: PodSettings): string {
  return `${dataDir}/initialize`
}

export interface InitialMembership {
  readonly lines: readonly string[]
  /** Another server has data, so this one must not begin with an empty tree. */
  readonly hasData: boolean
}

/** Writes the initial membership, and returns the path of its file. */
export function writeInitialMembership(pod: PodSettings, { lines, hasData }: InitialMembership): string {
  if (hasData) {
    const disk = new NodeDisk()
    const directories = locateDirectories(pod.dataDir, pod.dataLogDir)
    disk.makeDirectory(directories.snapshotDirectory)
    beginAwaitingLeader(disk, directories)
  }
  const path = `${podConfigPath(pod)}.dynamic.0`
  writeAtomically(path, `${lines.join('\n')}\n`)
  return path
}

export function writePodConfig(pod: PodSettings, membersFile: string, password: string): void {
  const paths = [pod.settingsPath, pod.secretSettingsPath].filter((path) => path !== null)
  const userTexts = paths.map((path) => readText(readFileSync(path), path).trimEnd())
  const userSettings = new Map(paths.flatMap((path) => [...(readPropertiesFile(path) ?? [])]))
  const lines = [
    ...userTexts,
    ...membersPasswordLines(pod, userSettings),
    ...awaitRestoreLines(pod, userSettings),
    `dataDir=${pod.dataDir}`,
    ...(pod.dataLogDir === pod.dataDir ? [] : [`dataLogDir=${pod.dataLogDir}`]),
    'standaloneEnabled=false',
    'reconfigEnabled=true',
    `DigestAuthenticationProvider.superDigest=${generateDigest(`super:${password}`)}`,
    `dynamicConfigFile=${membersFile}`,
  ]
  writeAtomically(podConfigPath(pod), `${lines.join('\n')}\n`)
  writeAtomically(`${pod.dataDir}/myid`, `${pod.id}\n`)
}

/**
 * The user's own password or JAAS login replaces the Secret. The other `quorum.auth` switches do not, because they are the steps of
 * a rolling change. A pod never generates this password: the other members would not know it.
 */
function membersPasswordLines(pod: PodSettings, userSettings: ReadonlyMap<string, string>): string[] {
  const path = pod.membersPasswordPath
  if (path === null) return []
  if (userSettings.has(MEMBER_PASSWORD_KEY) || userSettings.has('quorum.auth.enableSasl')) return []
  if (pod.properties.has(`zookeeper.${MEMBER_PASSWORD_KEY}`)) return []
  const password = readSecretFile(path)
  if (password === '')
    throw new CommandError(
      `${path} is missing or empty. Give the members' Secret the key "password", with a value such as the output of openssl rand -hex 20`,
    )
  return [formatProperty(MEMBER_PASSWORD_KEY, password)]
}

/** The user's own value overrides the mark. An empty value counts as not set. */
function awaitRestoreLines(pod: PodSettings, userSettings: ReadonlyMap<string, string>): string[] {
  if (nonEmptyOrNull(userSettings.get('awaitRestore')) !== null) return []
  return hasDataMark(pod) ? ['awaitRestore=true'] : []
}

/** The file with the superuser's password: the Secret's, or the pod's own if that is missing, as with `helm template`, or empty. */
export function superPasswordPath({ passwordPath, dataDir }: PodSettings): string {
  return readSecretFile(passwordPath) === '' ? `${dataDir}/conf/password` : passwordPath
}

/** Returns the superuser's password. Without one in the Secret, the pod generates and stores its own. */
export function readOrCreatePassword(pod: PodSettings): string {
  const path = superPasswordPath(pod)
  if (!existsSync(path)) writeAtomically(path, randomBytes(24).toString('base64url'))
  return readSecretFile(path)
}

/** Returns an empty text if the file is missing. */
function readSecretFile(path: string): string {
  return existsSync(path) ? readText(readFileSync(path), path).trim() : ''
}

/** Writes atomically, because a pod can be killed at any time. Only the owner may read the file, which can hold secrets. */
function writeAtomically(path: string, text: string): void {
  const disk = new NodeDisk()
  disk.makeDirectory(path.slice(0, path.lastIndexOf('/')))
  writeFileAtomically(disk, path, Buffer.from(text), { isSecret: true })
}
