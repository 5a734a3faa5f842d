// Describes the container images that ours can replace: their variables and their data directories.

import type { ContainerEnvVariables } from './env-variables.ts'

export interface DataAndLogDirectories {
  readonly dataDir: string
  readonly dataLogDir: string
}

/** The configuration that the container's environment variables request. An `ImageStyle` fills it in. */
export interface ContainerSetup {
  /** Keys of zoo.cfg. */
  readonly settings: Map<string, string>
  /** Lines of zoo.cfg that follow the settings. */
  readonly lines: string[]
  /** Lines supplied verbatim by the user. They come last, so they override all others. */
  readonly addedLines: readonly string[]
  /** Sections of the JAAS file for SASL. */
  readonly logins: string[]
  /** Variables for the server's process. */
  readonly exported: Map<string, string>
  /** The variables that have no effect, with their values. */
  readonly ignored: Map<string, string>
  /** Messages for the container's log. */
  readonly notes: string[]
  /** The number for `myid`, if a variable gives one. */
  id: string | null
  /** Whether `id` overwrites an existing `myid`. */
  isIdReplaced: boolean
}

export interface ImageStyle {
  readonly name: 'official' | 'bitnami' | 'confluent'
  /** Matches the names of environment variables that only this image uses. */
  readonly signs: RegExp
  /** Matches the names of security-related environment variables, which must never be ignored silently. */
  readonly protections: RegExp
  /** The image's own data directories, and the mount points of volumes that contain them. */
  readonly volume?: DataAndLogDirectories & { readonly mountPoints: RegExp }
  configure(variables: ContainerEnvVariables, setup: ContainerSetup): void
}
