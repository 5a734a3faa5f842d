// The API calls that change the tree, and their permission checks.

import { type Identity, whoAmI } from '@tskeeper/core'
import { type Acl, CreateMode, parsePerms, utf8Bytes } from '@tskeeper/protocol/server'
import { redactSecretUserNames } from '../../security/auth/digest-provider.ts'
import type { CreateNodeReply } from './api.ts'
import {
  type ApiCall,
  type ApiHandler,
  type ApiHandlers,
  type ConsoleDeps,
  jsonHandler,
  pathParameter,
  readOnlyCallOf,
} from './api-call.ts'
import { Refused } from './refused-error.ts'
import { bodyBase64Field, bodyIntegerField, bodyStringField, checkedPath, type RequestBody } from './request-body.ts'
import { requireLogin, treeReaderFor } from './tree-access.ts'
import { type EditAuthor, type ExpectedNode, TreeEditor } from './tree-editor.ts'
import type { TreeReader } from './tree-reader.ts'

export class EditHandlers {
  readonly editor: TreeEditor
  private readonly deps: ConsoleDeps

  constructor(deps: ConsoleDeps) {
    this.deps = deps
    this.editor = new TreeEditor({ ...deps, timers: deps.runtime.timers, pause: () => deps.scheduler.pause() })
  }

  /** Whether an operator with these identities may edit: see `VisitReply.editing`. */
  stateFor(identities: readonly Identity[]): 'on' | 'off' | 'unknown' {
    const { accessControl, config } = this.deps
    if (!config.isConsoleEditAllowed) return 'off'
    return !config.isConsoleUserRequired || accessControl.areKnown(identities) ? 'on' : 'unknown'
  }

  readonly calls: ApiHandlers = {
    'POST create': this.edit(async (editor, { body }): Promise<CreateNodeReply> => {
      const flags = body['isSequential'] === true ? CreateMode.persistentSequential : CreateMode.persistent
      return { path: await this.editor.create(editor, pathIn(body), bodyBase64Field(body, 'data'), flags) }
    }),
    'POST set-data': this.edit((editor, { body }) =>
      this.editor.setData(editor, pathIn(body), bodyBase64Field(body, 'data'), seenIn(body)),
    ),
    'POST set-acl': this.edit((editor, call) =>
      this.editor.setAcl(editor, pathIn(call.body), this.aclOf(call), seenIn(call.body)),
    ),
    'GET deletion': jsonHandler((call) => {
      const reader = treeReaderFor(this.deps, readOnlyCallOf(call))
      requireLogin(reader.access)
      return this.editor.forecastDeletion(reader, pathParameter(call.query))
    }),
    'POST delete': this.edit((editor, { body }, reader) =>
      this.editor.delete(editor, reader, pathIn(body), { count: bodyIntegerField(body, 'count'), ...seenIn(body) }),
    ),
  }

  /** Wraps `act` in a handler that requires a serving server and an operator who may edit. */
  edit(act: (editor: EditAuthor, call: ApiCall, reader: TreeReader) => Promise<unknown>): ApiHandler {
    return jsonHandler(async (call) => {
      const reader = treeReaderFor(this.deps, readOnlyCallOf(call))
      requireLogin(reader.access)
      return (await act(this.editorOf(call), call, reader)) ?? {}
    })
  }

  private editorOf({ consoleSession: { identities }, remoteAddress }: ApiCall): EditAuthor {
    const state = this.stateFor(identities)
    if (state === 'off')
      throw new Refused('not allowed', 'Editing is disabled: console.edit.enabled is false in the configuration.')
    if (state === 'unknown')
      throw new Refused('not allowed', 'To change nodes, sign in as a user whom an ACL names, or as the super user.')
    const users = whoAmI(redactSecretUserNames(identities), this.deps.authentication.schemes).map(
      ({ user, authScheme }) => user || authScheme,
    )
    return { identities, remoteAddress, name: [...new Set(users)].join(', ') || 'anyone' }
  }

  /** Parses the ACL in a request. An entry with a password is turned into an id with the password's hash. */
  private aclOf({ body, remoteAddress }: ApiCall): Acl[] {
    const entries: unknown = body['acl']
    if (!Array.isArray(entries) || entries.length === 0) throw new Refused('bad request', 'An ACL needs an entry.')
    return entries.map((value: unknown) => {
      if (typeof value !== 'object' || value === null) throw new Refused('bad request', 'Each ACL entry must be an object.')
      const entry = value as RequestBody
      const scheme = bodyStringField(entry, 'scheme')
      const id = bodyStringField(entry, 'id')
      const { perms } = parsePerms(bodyStringField(entry, 'permissions'))
      if (typeof entry['password'] !== 'string') return { scheme, id, perms }
      const data = utf8Bytes(`${id}:${entry['password']}`)
      const presented = this.deps.authentication.authenticate(scheme, data, { remoteAddress })
      const identity = presented?.find((each) => each.scheme === scheme)
      if (identity === undefined) throw new Refused('bad request', `This server does not know the scheme ${scheme}.`)
      return { ...identity, perms }
    })
  }
}

function pathIn(body: RequestBody): string {
  return checkedPath(bodyStringField(body, 'path'))
}

function seenIn(body: RequestBody): ExpectedNode {
  return {
    version: bodyIntegerField(body, 'version'),
    czxid: body['czxid'] === undefined ? null : bodyIntegerField(body, 'czxid'),
  }
}
