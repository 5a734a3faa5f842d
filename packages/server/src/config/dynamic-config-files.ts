// Writes the configuration files of a reconfiguration, next to the main file <cfg>:
//
//   <cfg>.dynamic.<version>   the active membership; `dynamicConfigFile` in the main file points to it
//   <cfg>.dynamic.next        a proposed membership that is not active yet
//   <cfg>.bak                 the main file from before its member lines were moved out
//
// Each write is atomic and durable. The main file is rewritten last, so after a crash it still points to the old membership,
// and the next leader completes the change from the proposal.
//
// All methods throw if a file cannot be written: see `membership-store.ts`.

import { isArchive, type Member, membershipLines, type QuorumVerifier } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import { writeFileAtomicallyJob } from '@tskeeper/storage/disk/atomic-file'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io } from '@tskeeper/storage/disk/disk-job'
import { directoryOf } from '@tskeeper/storage/disk/file-names'
import { decodeProperties, formatProperty, type PropertyWithSource, readPropertiesWithSource } from './properties-file.ts'
import { mayHoldSecret } from './secret-redaction.ts'

export interface DynamicConfigFilesOptions {
  readonly disk: Disk
  readonly logger: Logger
  /** Absolute path of the main file. */
  readonly configPath: string
  /** This server's own id. */
  readonly serverId: number
}

/** Writes the dynamic configuration files. Used only with `reconfigEnabled`; other servers never modify their configuration files. */
export class DynamicConfigFiles {
  private readonly options: DynamicConfigFilesOptions
  readonly nextPath: string
  /** The durable text of each file, so that a retry repeats only the write that failed. */
  private readonly written = new Map<string, string>()

  constructor(options: DynamicConfigFilesOptions) {
    this.options = options
    this.nextPath = `${options.configPath}.dynamic.next`
  }

  /** Backs up a main file that lists the members inline, because the first reconfiguration moves them out. Called at startup. */
  *backUpMainFile(): DiskJob {
    const { disk, configPath, logger } = this.options
    // Mark the backup as secret, because it keeps comments and overridden lines, which may hold passwords.
    yield* writeFileAtomicallyJob(disk, `${configPath}.bak`, yield* io(disk, 'readFile', configPath), {
      like: configPath,
      isSecret: true,
    })
    logger.info(`${configPath} will be rewritten when the ensemble has formed; the original is kept as ${configPath}.bak`)
  }

  /** Records a proposed configuration that is not active yet. */
  *proposed({ membership }: Pick<QuorumVerifier, 'membership'>): DiskJob {
    const lines = [...membershipLines(membership), `version=${membership.version.toString(16)}`]
    yield* this.write(this.nextPath, fileText(lines))
  }

  /** Removes the file of the proposed configuration. */
  *nextDone(): DiskJob {
    const { disk } = this.options
    if (!(yield* io(disk, 'exists', this.nextPath))) return
    yield* io(disk, 'remove', this.nextPath)
    yield* io(disk, 'syncDirectory', directoryOf(this.nextPath))
  }

  /** Writes the dynamic file of the newly active configuration, and points the main file to it. */
  *activated({ membership }: Pick<QuorumVerifier, 'membership'>): DiskJob {
    const { configPath, serverId } = this.options
    const path = `${configPath}.dynamic.${membership.version.toString(16)}`
    yield* this.write(path, fileText(membershipLines(membership)))
    yield* this.rewriteMainFile(path, membership.members.get(serverId) ?? null)
  }

  /** Rereads the main file, so that edits since the start are kept, and replaces only the lines that the ensemble manages. */
  private *rewriteMainFile(dynamicPath: string, local: Member | null): DiskJob {
    const { disk, configPath } = this.options
    const { text, encoding } = decodeProperties(yield* io(disk, 'readFile', configPath), configPath)
    const written = readPropertiesWithSource(text, configPath)
    const lastOfEach = new Map(written.map((line) => [line.key, line]))
    const retained = [...lastOfEach.values()].filter(({ key }) => !isDecidedByEnsemble(key, local))
    const lines = [...retained.map(rewrittenLine), formatProperty('dynamicConfigFile', dynamicPath)]
    const isSecret = retained.some(mayHoldSecret)
    yield* this.write(configPath, lines.map((line) => `${line}\n`).join(''), encoding, isSecret)
  }

  private *write(path: string, text: string, encoding: BufferEncoding = 'latin1', isSecret = false): DiskJob {
    const { disk, logger, configPath } = this.options
    const bytes = Buffer.from(text, encoding)
    if (this.written.get(path) === text && (yield* io(disk, 'exists', path)) && bytes.equals(yield* io(disk, 'readFile', path)))
      return
    this.written.delete(path)
    yield* writeFileAtomicallyJob(disk, path, bytes, { like: configPath, isSecret })
    this.written.set(path, text)
    logger.info(`Wrote ${path}`)
  }
}

/** Formats lines as Apache's server does: sorted as strings, with no final newline. */
function fileText(lines: readonly string[]): string {
  return [...lines].sort().join('\n')
}

/**
 * Formats a line for the rewritten file. Lines with non-ASCII bytes are copied unchanged, and all others stay ASCII, so the
 * rewrite never mixes encodings or changes a value such as `dataDir`.
 */
function rewrittenLine({ key, value, text }: PropertyWithSource): string {
  // Remove a trailing backslash, which would join this line with the next.
  return /[\x80-\uffff]/.test(text) ? text.replace(/(?<!\\)((?:\\\\)*)\\$/, '$1') : formatProperty(key, value)
}

const KEYS_OF_ENSEMBLE = ['server.', 'group', 'weight', 'dynamicConfigFile', 'peerType']

function isDecidedByEnsemble(key: string, local: Member | null): boolean {
  if (key === 'peerType' && isArchive(local)) return false
  if (KEYS_OF_ENSEMBLE.some((prefix) => key.startsWith(prefix))) return true
  if (key.startsWith('clientPort')) return local !== null && local.client !== null
  return key.startsWith('secureClientPort') && local !== null && local.secureClient !== null
}
