/** Always allowed: status scripts depend on it. */
const ALWAYS_ALLOWED = 'srvr'

/** Always allowed if read-only mode is enabled, because clients use it to find a writable server. */
const ALLOWED_IN_READ_ONLY_MODE = 'isro'

/** The four-letter words that the server answers, from `4lw.commands.whitelist`. */
export class FourLetterWordWhitelist {
  private readonly isEverythingAllowed: boolean
  private readonly names: ReadonlySet<string>

  /** `setting` is a comma-separated list, `*`, or null if not set. Unknown words are ignored. */
  constructor(setting: string | null, isReadOnlyModeEnabled: boolean) {
    const listed = (setting ?? '').split(',').map((name) => name.trim())
    const names = listed.filter((name) => name !== '')
    this.isEverythingAllowed = names.includes('*')
    this.names = new Set([...names, ALWAYS_ALLOWED, ...(isReadOnlyModeEnabled ? [ALLOWED_IN_READ_ONLY_MODE] : [])])
  }

  allows(name: string): boolean {
    return this.isEverythingAllowed || this.names.has(name)
  }

  /** The reply to a word that is not allowed. */
  refusalText(name: string): string {
    return `${name} is not executed because it is not in the whitelist.\n`
  }
}
