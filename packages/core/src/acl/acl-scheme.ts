/**
 * The ACL rules of one scheme. The server's authentication providers decide how a connection gets an identity of the scheme.
 *
 * `world`, `auth` and `super` do not implement this interface: `world` is part of the ACL check, `auth` is replaced when an ACL
 * is set, and `super` cannot appear in an ACL.
 */
export interface AclScheme {
  readonly name: string
  /** Whether an ACL entry may have this id. */
  isValid(id: string): boolean
  /** Whether the identity `identityId` matches an ACL entry with `aclId`. */
  matches(identityId: string, aclId: string): boolean
  /**
   * Builds a fast lookup of an identity's permissions, which replaces `matches` for a long ACL. A scheme that only compares strings can
   * omit this method.
   */
  index?(permsById: ReadonlyMap<string, number>): (identityId: string) => number
  /** Whether identities of this scheme replace `auth` when an ACL is set. */
  readonly countsForAuth: boolean
  /** The user name in an id, without any secret. */
  displayUser(id: string): string
}

/** The schemes of a server by name. */
export class AclSchemes {
  private readonly byName = new Map<string, AclScheme>()

  constructor(schemes: readonly AclScheme[]) {
    for (const scheme of schemes) this.byName.set(scheme.name, scheme)
  }

  get(name: string): AclScheme | null {
    return this.byName.get(name) ?? null
  }

  /** In the order of registration. */
  names(): string[] {
    return [...this.byName.keys()]
  }
}
