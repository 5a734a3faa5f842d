import { type Logger, messageOf } from '@tskeeper/protocol/basics'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { LATER_LINES, readText } from '@tskeeper/storage/disk/text-file'

const ALLOWED = '1'

/** Reads the oracle file. In an ensemble of two voters, an external program writes there whether this server may lead alone. */
export class QuorumOracleFile {
  private readonly path: string
  private readonly disk: Disk
  private readonly logger: Logger
  /** The last logged answer, so that only changes are logged. */
  private loggedAnswer = ''

  constructor(path: string, disk: Disk, logger: Logger) {
    this.path = path
    this.disk = disk
    this.logger = logger
  }

  /** Reads the file on each call. An unreadable file or a timeout counts as no. */
  isAllowed(): boolean {
    try {
      const { disk, path } = this
      const isAllowed = readText(disk.readFileOrTimeOut?.(path) ?? disk.readFile(path), path, LATER_LINES).startsWith(ALLOWED)
      this.logAnswer(isAllowed ? 'allows this server to lead alone' : 'does not allow this server to lead alone')
      return isAllowed
    } catch (error) {
      this.logAnswer(`cannot be read, so this server may not lead alone: ${messageOf(error)}`)
      return false
    }
  }

  private logAnswer(answer: string): void {
    if (answer === this.loggedAnswer) return
    this.loggedAnswer = answer
    this.logger.warn(`The oracle ${this.path} ${answer}`)
  }
}
