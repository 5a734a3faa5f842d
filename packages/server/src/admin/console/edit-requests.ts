// The API calls that change the tree, and their permission checks.

import { type Identity, whoAmI } from '@tskeeper/core'
import { type Acl, CreateMode, parsePerms, utf8Bytes } from '@tskeeper/protocol/server'
import { withoutSecretNames } from '../../security/auth/digest-provider.ts'
import type { CreateNodeReply } from './api.ts'
import { type Call, type CallHandler, type Calls, type ConsoleDeps, inquiryOf, json, pathOf } from './call.ts'
import { Refused } from './refused.ts'
import { bytesOf, checkedPath, numberOf, type RequestBody, textOf } from './request-body.ts'
import { type Editor, type Seen, TreeEditor } from './tree-editor.ts'
import type { TreeReader } from './tree-reader.ts'
import { requireLogin, treeOf } from './visible-tree.ts'

export class EditRequests {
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
    return accessControl.areKnown(identities) ? 'on' : 'unknown'
  }

  readonly calls: Calls = {
    'POST create': this.edit(async (editor, { body }): Promise<CreateNodeReply> => {
      const flags = body['isSequential'] === true ? CreateMode.persistentSequential : CreateMode.persistent
      return { path: await this.editor.create(editor, pathIn(body), bytesOf(body, 'data'), flags) }
    }),
    'POST set-data': this.edit((editor, { body }) =>
      this.editor.setData(editor, pathIn(body), bytesOf(body, 'data'), seenIn(body)),
    ),
    'POST set-acl': this.edit((editor, call) =>
      this.editor.setAcl(editor, pathIn(call.body), this.aclOf(call), seenIn(call.body)),
    ),
    'GET deletion': json((call) => {
      const reader = treeOf(this.deps, inquiryOf(call))
      requireLogin(reader.access)
      return this.editor.forecastDeletion(reader, pathOf(call.query))
    }),
    'POST delete': this.edit((editor, { body }, reader) =>
      this.editor.delete(editor, reader, pathIn(body), { count: numberOf(body, 'count'), ...seenIn(body) }),
    ),
  }

  /** Wraps `act` in a handler that requires a serving server and an operator who may edit. */
  edit(act: (editor: Editor, call: Call, reader: TreeReader) => Promise<unknown>): CallHandler {
    return json(async (call) => {
      const reader = treeOf(this.deps, inquiryOf(call))
      requireLogin(reader.access)
      return (await act(this.editorOf(call), call, reader)) ?? {}
    })
  }

  private editorOf({ consoleSession: { identities }, remoteAddress }: Call): Editor {
    const state = this.stateFor(identities)
    if (state === 'off')
      throw new Refused('not allowed', 'Editing is disabled: console.edit.enabled is false in the configuration.')
    if (state === 'unknown')
      throw new Refused('not allowed', 'To change nodes, sign in as a user whom an ACL names, or as the super user.')
    const users = whoAmI(withoutSecretNames(identities), this.deps.authentication.schemes).map(
      ({ user, authScheme }) => user || authScheme,
    )
    return { identities, remoteAddress, name: [...new Set(users)].join(', ') }
  }

  /** Parses the ACL in a request. An entry with a password is turned into an id with the password's hash. */
  private aclOf({ body, remoteAddress }: Call): Acl[] {
    const entries: unknown = body['acl']
    if (!Array.isArray(entries) || entries.length === 0) throw new Refused('bad request', 'An ACL needs an entry.')
    return entries.map((value: unknown) => {
      if (typeof value !== 'object' || value === null) throw new Refused('bad request', 'Each ACL entry must be an object.')
      const entry = value as RequestBody
      const scheme = textOf(entry, 'scheme')
      const id = textOf(entry, 'id')
      const { perms } = parsePerms(textOf(entry, 'permissions'))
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
  return checkedPath(textOf(body, 'path'))
}

function seenIn(body: RequestBody): Seen {
  return { version: numberOf(body, 'version'), czxid: body['czxid'] === undefined ? null : numberOf(body, 'czxid') }
}
