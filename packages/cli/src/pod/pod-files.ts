// The files of a server in a pod. They are on its volume, so that the list of members survives the pod:
//
//   <dataDir>/myid
//   <dataDir>/conf/zoo.cfg            regenerated from the chart's settings at each start
//   <dataDir>/conf/zoo.cfg.dynamic.*  the membership, written by the server
//   <dataDir>/conf/password           the password of this server's `super` user, unless a Secret provides one

import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { generateDigest } from '@tskeeper/server/internal/tools'
import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import { beginAwaitingLeader } from '@tskeeper/storage/directory/quarantine/history-switch'
import { writeFileAtomically } from '@tskeeper/storage/disk/atomic-file'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { readText } from '@tskeeper/storage/disk/text-file'
import { readPropertiesFile } from '../command/config-values.ts'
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
  const lines = [
    ...[pod.settingsPath, pod.secretSettingsPath].flatMap((path) =>
      path === null ? [] : [readText(readFileSync(path), path).trimEnd()],
    ),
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

/** Returns the Secret's password. If it is missing, as with `helm template`, or empty, the pod generates and stores its own. */
export function readOrCreatePassword({ passwordPath, dataDir }: PodSettings): string {
  const shared = existsSync(passwordPath) ? readText(readFileSync(passwordPath), passwordPath).trim() : ''
  if (shared !== '') return shared
  const ownPath = `${dataDir}/conf/password`
  if (!existsSync(ownPath)) writeAtomically(ownPath, randomBytes(24).toString('base64url'))
  return readFileSync(ownPath, 'utf8')
}

/** Writes atomically, because a pod can be killed at any time. Only the owner may read the file, which can hold secrets. */
function writeAtomically(path: string, text: string): void {
  const disk = new NodeDisk()
  disk.makeDirectory(path.slice(0, path.lastIndexOf('/')))
  writeFileAtomically(disk, path, Buffer.from(text), { isSecret: true })
}
