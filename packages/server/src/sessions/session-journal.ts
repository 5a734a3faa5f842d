// Records client events in the journal: each session's address, its users, and when its client was last active.

import { type AclSchemes, type Identity, type Session, whoAmI } from '@tskeeper/core'
import type { EventJournal } from '@tskeeper/history/event-journal'
import { truncateMiddle } from '@tskeeper/history/truncate-text'
import { hexText } from '@tskeeper/protocol/basics'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { Clock } from '../runtime/runtime.ts'
import { redactSecretUserNames } from '../security/auth/digest-provider.ts'

/**
 * Each authentication writes all users of its connection to the journal again. These limits keep one client from displacing the
 * entries of other clients.
 */
const USERS_MAX = 8
const USER_LENGTH_MAX = 256

export class SessionJournal {
  private readonly journal: EventJournal
  private readonly schemes: AclSchemes
  private readonly clock: Clock

  constructor(journal: EventJournal, schemes: AclSchemes, clock: Clock) {
    this.journal = journal
    this.schemes = schemes
    this.clock = clock
  }

  connected(connection: ClientConnection, { id, timeoutMs }: Session<ClientConnection>, isNew: boolean): void {
    const users = this.usersOf(connection.identities)
    this.journal.record({ event: 'connected', session: hexText(id), client: connection.name.slice(1), users, isNew, timeoutMs })
  }

  /** Call when the connection has gained identities. `before` is the previous list. */
  loggedIn({ session, identities }: ClientConnection, before: readonly Identity[]): void {
    const users = this.usersOf(identities)
    if (session !== null && users.length > this.usersOf(before).length)
      this.journal.record({ event: 'login', session: hexText(session.id), users })
  }

  /** The connection has closed without a closeSession from its client. */
  gone(connection: ClientConnection, { id }: Session<ClientConnection>, by: 'client' | 'server'): void {
    const heardMs = Math.round(this.clock.nowMs() - (this.clock.monotonicMs() - connection.lastHeardMs))
    this.journal.record({ event: 'gone', session: hexText(id), client: connection.name.slice(1), heardMs, by })
  }

  expired({ id }: Session<ClientConnection>, by: 'silence' | 'operator'): void {
    this.journal.record({ event: 'expired', session: hexText(id), by })
  }

  /** Records that a timer fired `delayMs` late. */
  recordDelay(delayMs: number): void {
    this.journal.recordDelay(delayMs)
  }

  /** Omits `ip` identities, because the address has a field of its own. */
  private usersOf(identities: readonly Identity[]): string[] {
    return whoAmI(redactSecretUserNames(identities), this.schemes)
      .filter(({ authScheme }) => authScheme !== 'ip')
      .slice(0, USERS_MAX)
      .map(({ authScheme, user }) => [authScheme, user].filter((part) => part !== null && part !== '').join(':'))
      .map((user) => truncateMiddle(user, USER_LENGTH_MAX))
  }
}
