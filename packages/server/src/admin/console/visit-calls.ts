// The API calls for the operator's session: its identities, and passes for other members' consoles.

import { addIdentity, hasScheme, whoAmI } from '@tskeeper/core'
import { SERVER_VERSION } from '../../config/version.ts'
import type { PassReply, VisitReply } from './api.ts'
import { type Call, type Calls, type ConsoleDeps, json } from './call.ts'
import type { ConsoleSession } from './console-sessions.ts'
import type { EditRequests } from './edit-requests.ts'
import { Refused } from './refused.ts'
import { textOf } from './request-body.ts'
import type { TokenSigner } from './token-signer.ts'

const IDENTITIES_MAX = 16
const CREDENTIALS_LENGTH_MAX = 16 * 1024

export interface VisitParts extends ConsoleDeps {
  readonly hostName: string
  readonly edits: EditRequests
  readonly signer: TokenSigner | null
}

export function visitCalls(deps: VisitParts): Calls {
  return {
    'GET visit': json(({ consoleSession }) => describeVisit(deps, consoleSession)),
    'GET pass': json(
      async ({ query }): Promise<PassReply> => ({ pass: (await deps.signer?.write('pass', query.get('host') ?? '')) ?? null }),
    ),
    'POST identity': json((call) => addUser(deps, call)),
    'POST forget-identities': json(({ consoleSession }) => {
      consoleSession.identities = []
      consoleSession.credentials = []
      for (const call of consoleSession.calls) if (call.isPersonal) call.stop()
      return describeVisit(deps, consoleSession)
    }),
  }
}

export function describeVisit(deps: VisitParts, consoleSession: ConsoleSession): VisitReply {
  const { authentication, view } = deps
  return {
    version: SERVER_VERSION,
    hostName: deps.hostName,
    serverId: view.ensemble?.serverId ?? null,
    identities: whoAmI(consoleSession.identities, authentication.schemes).map(({ authScheme, user }) => ({
      scheme: authScheme ?? '',
      user: user ?? '',
    })),
    isAclSkipped: authentication.isAclSkipped,
    editing: deps.edits.stateFor(consoleSession.identities),
  }
}

function addUser(deps: VisitParts, call: Call): VisitReply {
  const user = textOf(call.body, 'user')
  const password = textOf(call.body, 'password')
  const { remoteAddress, consoleSession } = call
  const credentials = `${user}:${password}`
  if (credentials.length > CREDENTIALS_LENGTH_MAX)
    throw new Refused(
      'bad request',
      `User and password have ${credentials.length} characters; the limit is ${CREDENTIALS_LENGTH_MAX}.`,
    )
  const { accessControl, authentication, wrongPasswords } = deps
  const wait = wrongPasswords.refusalOf(remoteAddress)
  if (wait !== null) throw new Refused('too many attempts', wait)
  const added = accessControl.logInVisitor(credentials, remoteAddress)
  const isSaslRefused = authentication.sasl !== null && !hasScheme(added, 'sasl') && !accessControl.areKnown(added)
  if (isSaslRefused || (!hasScheme(added, 'sasl') && accessControl.isWrongPassword(added))) wrongPasswords.record(remoteAddress)
  if (isSaslRefused && authentication.mandatory.schemes.join() === 'sasl')
    throw new Refused('wrong password', 'The server knows no user with this name and password.')
  if (added.length === 0) throw new Refused('bad request', 'This server does not know the scheme digest.')
  const identities = [...consoleSession.identities]
  for (const identity of added) addIdentity(identities, identity)
  if (identities.length > IDENTITIES_MAX) throw new Refused('bad request', 'Too many users: remove the current ones first.')
  consoleSession.identities = identities
  consoleSession.credentials = [...new Set([...consoleSession.credentials, credentials])]
  return describeVisit(deps, consoleSession)
}
