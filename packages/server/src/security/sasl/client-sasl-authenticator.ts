// Authenticates clients with SASL. Each connection has at most one exchange in progress.

import { type Identity, superIdentity } from '@tskeeper/core'
import { SaslError } from '@tskeeper/protocol/sasl'
import type { SaslSettings } from '../../config/sasl-settings.ts'
import { isSameSecret } from '../auth/hash.ts'
import type { SaslAuthenticator, SaslConnection, SaslStepResult } from '../auth/sasl-authenticator.ts'
import {
  type AuthFailureLogLimiter,
  type SaslAcceptor,
  type SaslServerExchange,
  type SaslToken,
  TemporarySaslError,
  trySaslStep,
} from './mechanism.ts'

export interface ClientSaslMechanism {
  readonly accept: SaslAcceptor
  /** Null if the user has no password. */
  passwordOf(username: string): string | null
  /** The id in ACLs of a user whom an exchange has authenticated. */
  idOf(username: string): string
  /** Null if every failure is logged. */
  readonly failures: AuthFailureLogLimiter | null
}

export class ClientSaslAuthenticator implements SaslAuthenticator {
  private readonly mechanism: ClientSaslMechanism
  private readonly settings: SaslSettings
  /** The exchanges in progress. The map is weak, so a closed connection needs no cleanup. */
  private readonly exchanges = new WeakMap<SaslConnection, SaslServerExchange>()

  constructor(mechanism: ClientSaslMechanism, settings: SaslSettings) {
    this.mechanism = mechanism
    this.settings = settings
  }

  step(connection: SaslConnection, token: SaslToken): SaslStepResult | Promise<SaslStepResult> {
    const exchange =
      this.exchanges.get(connection) ?? this.mechanism.accept(() => connection.isOpen && connection.hasClientLeft !== true)
    this.exchanges.set(connection, exchange)
    const conclude = (reply: SaslToken | SaslError): SaslStepResult => this.conclude(connection, exchange.username, reply)
    const reply = trySaslStep(() => exchange.step(token))
    return reply instanceof Promise ? reply.then(conclude) : conclude(reply)
  }

  check(user: string, password: string): readonly Identity[] | null {
    const right = this.mechanism.passwordOf(user)
    return isSameSecret(password, right ?? '') && right !== null
      ? this.identitiesOf(shortPrincipalName(user, this.settings))
      : null
  }

  private conclude(connection: SaslConnection, username: string | null, reply: SaslToken | SaslError): SaslStepResult {
    if (reply instanceof SaslError) {
      // Discard the exchange, so that the next attempt gets a new nonce.
      this.exchanges.delete(connection)
      const isRepeat = this.mechanism.failures?.isRepeat(reply.message) ?? false
      return { failure: reply.message, isRepeat, isTemporary: reply instanceof TemporarySaslError }
    }
    if (username === null) return { failure: null, token: reply, identities: null }
    this.exchanges.delete(connection)
    return { failure: null, token: reply, identities: this.identitiesOf(this.mechanism.idOf(username)) }
  }

  private identitiesOf(id: string): readonly Identity[] {
    const identity: Identity = { scheme: 'sasl', id }
    return this.settings.superUsers.includes(id) ? [identity, superIdentity] : [identity]
  }
}

/** Removes the host and the realm from `name/host@REALM`, as far as the settings ask for it. */
export function shortPrincipalName(username: string, settings: Pick<SaslSettings, 'removesHost' | 'removesRealm'>): string {
  const [, name, host = '', realm = ''] = /^([^/@]*)(\/[^/@]*)?(@[^/@]*)$/.exec(username) ?? []
  if (name === undefined) return username
  return `${name}${settings.removesHost ? '' : host}${settings.removesRealm ? '' : realm}`
}
