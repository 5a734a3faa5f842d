// The API calls for the operator's session: its identities, and sign-in tokens for other members' consoles.

import { addIdentity, hasScheme, type Identity, whoAmI } from '@tskeeper/core'
import { SERVER_VERSION } from '../../config/version.ts'
import type { PassReply, VisitReply } from './api.ts'
import { type ApiCall, type ApiHandlers, type ConsoleDeps, jsonHandler } from './api-call.ts'
import type { ConsoleSession } from './console-sessions.ts'
import type { EditHandlers } from './edit-handlers.ts'
import { Refused } from './refused-error.ts'
import { bodyStringField } from './request-body.ts'
import type { TokenSigner } from './token-signer.ts'

const IDENTITIES_MAX = 16
const CREDENTIALS_LENGTH_MAX = 16 * 1024

export interface OperatorSessionDeps extends ConsoleDeps {
  readonly hostName: string
  readonly edits: EditHandlers
  readonly signer: TokenSigner | null
}

export function operatorSessionHandlers(deps: OperatorSessionDeps): ApiHandlers {
  return {
    'GET visit': jsonHandler(({ consoleSession }) => describeOperatorSession(deps, consoleSession)),
    'GET pass': jsonHandler(
      async ({ query, consoleSession }): Promise<PassReply> => ({
        pass: (await deps.signer?.write('pass', query.get('host') ?? '', consoleSession.signInId)) ?? null,
      }),
    ),
    'POST identity': jsonHandler((call) => addUser(deps, call)),
    'POST forget-identities': jsonHandler(({ consoleSession }) => {
      setUsers(consoleSession, [], [])
      consoleSession.usersRemovedMs = deps.runtime.clock.nowMs()
      return describeOperatorSession(deps, consoleSession)
    }),
  }
}

export function describeOperatorSession(deps: OperatorSessionDeps, consoleSession: ConsoleSession): VisitReply {
  const { authentication, view } = deps
  return {
    version: SERVER_VERSION,
    hostName: deps.hostName,
    serverId: view.ensemble?.serverId ?? null,
    signInId: consoleSession.signInId,
    usersRemovedMs: consoleSession.usersRemovedMs,
    usersVersion: consoleSession.usersVersion,
    identities: whoAmI(consoleSession.identities, authentication.schemes).map(({ authScheme, user }) => ({
      scheme: authScheme ?? '',
      user: user ?? '',
    })),
    isAclSkipped: authentication.skipAcl,
    editing: deps.edits.stateFor(consoleSession.identities),
  }
}

function addUser(deps: OperatorSessionDeps, call: ApiCall): VisitReply {
  const user = bodyStringField(call.body, 'user')
  const password = bodyStringField(call.body, 'password')
  const { remoteAddress, consoleSession } = call
  const credentials = `${user}:${password}`
  if (credentials.length > CREDENTIALS_LENGTH_MAX)
    throw new Refused(
      'bad request',
      `User and password have ${credentials.length} characters; the limit is ${CREDENTIALS_LENGTH_MAX}.`,
    )
  const { accessControl, authentication, passwordThrottle } = deps
  const wait = passwordThrottle.refusalOf(remoteAddress)
  if (wait !== null) throw new Refused('too many attempts', wait)
  const added = accessControl.logInOperator(credentials, remoteAddress)
  const isSaslRefused = authentication.sasl !== null && !hasScheme(added, 'sasl') && !accessControl.areKnown(added)
  if (isSaslRefused || (!hasScheme(added, 'sasl') && accessControl.isWrongPassword(added))) passwordThrottle.record(remoteAddress)
  if (isSaslRefused && authentication.mandatory.schemes.join() === 'sasl')
    throw new Refused('wrong password', 'The server knows no user with this name and password.')
  if (added.length === 0) throw new Refused('bad request', 'This server does not know the scheme digest.')
  // A user has one password, so the new one replaces a mistyped one.
  const all = [...consoleSession.credentials.filter((each) => !each.startsWith(`${user}:`)), credentials]
  const identities: Identity[] = []
  for (const identity of all.flatMap((each) => (each === credentials ? added : accessControl.logInOperator(each, remoteAddress))))
    addIdentity(identities, identity)
  if (identities.length > IDENTITIES_MAX) throw new Refused('bad request', 'Too many users: remove the current ones first.')
  setUsers(consoleSession, all, identities)
  return describeOperatorSession(deps, consoleSession)
}

/** Also stops the calls that may still read with a password that is gone. */
function setUsers(consoleSession: ConsoleSession, credentials: readonly string[], identities: readonly Identity[]): void {
  const isAnyRemoved = credentials.length === 0 || consoleSession.credentials.some((each) => !credentials.includes(each))
  consoleSession.credentials = credentials
  consoleSession.identities = identities
  consoleSession.usersVersion++
  if (isAnyRemoved) for (const call of consoleSession.calls) if (call.isPersonal) call.stop()
}
