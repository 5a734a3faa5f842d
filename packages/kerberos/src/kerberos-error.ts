/** A Kerberos operation failed. The message gives the cause and, if one is known, the remedy. It contains no secret. */
export class KerberosError extends Error {
  /** True if the KDC or the helper process was unavailable, so that the same login may succeed later. */
  readonly isTemporary: boolean

  constructor(message: string, isTemporary = false) {
    super(message)
    this.name = 'KerberosError'
    this.isTemporary = isTemporary
  }
}
