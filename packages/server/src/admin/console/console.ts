// The web console: serves the page and its API. Only POST requests change anything, either the sender's console session, the
// tree or the leader.

import { fileURLToPath } from 'node:url'
import type { Disk } from '@tskeeper/storage/disk/disk'
import type { HttpHandler, HttpRequest, HttpResponse } from '../../runtime/http.ts'
import { clientAddress } from '../http/http-authorizer.ts'
import type { Refusal } from './api.ts'
import type { ApiCall, ApiHandler, ApiHandlers, ConsoleDeps } from './api-call.ts'
import { type ConsoleSession, ConsoleSessions } from './console-sessions.ts'
import { EditHandlers } from './edit-handlers.ts'
import { embeddedPage } from './embedded-page.ts'
import { historyHandlers } from './history/history-handlers.ts'
import { restoreHandlers } from './history/restore-handlers.ts'
import { leaderTransferHandlers } from './leader-transfer-handlers.ts'
import { MemberQueryClient } from './members/member-query-client.ts'
import { MemberRpc } from './members/member-rpc.ts'
import { describeOperatorSession, type OperatorSessionDeps, operatorSessionHandlers } from './operator-session-handlers.ts'
import { Refused } from './refused-error.ts'
import { bodyStringField, readJsonBody } from './request-body.ts'
import { jsonResponse, response, textResponse } from './responses.ts'
import { serverHandlers } from './server-handlers.ts'
import { SignIn } from './sign-in.ts'
import { SignOuts } from './sign-outs.ts'
import { TokenSigner } from './token-signer.ts'
import { treeHandlers } from './tree-handlers.ts'

const CONSOLE_PREFIX = '/console'

/** The dependencies that the console does not create itself. */
type ServerParts = Omit<ConsoleDeps, 'consoleSessions' | 'signOuts'>

/** Handles `/console` and all paths below it. */
export function consoleHandler(parts: ServerParts): HttpHandler {
  const console = new Console(parts)
  return (request) => {
    const path = request.path.slice(CONSOLE_PREFIX.length)
    // The page's relative URLs need the trailing slash.
    if (path === '') return { status: 302, headers: { Location: `${CONSOLE_PREFIX}/` }, body: '' }
    return console.answer(request, path.slice(1))
  }
}

const API_PREFIX = 'api/'
const BODY_BYTES_MAX = 16 * 1024

export class Console {
  private readonly deps: OperatorSessionDeps
  private readonly signIn: SignIn
  private readonly link: MemberRpc | null
  /** The API calls that need a signed-in operator. */
  readonly calls: ApiHandlers

  constructor(parts: ServerParts) {
    const { config, runtime } = parts
    const consoleSessions = new ConsoleSessions(runtime.clock, runtime.random)
    const deps = { ...parts, consoleSessions, signOuts: new SignOuts(config.dataDir, runtime) }
    const signer = config.consolePassword === null ? null : new TokenSigner(deps.password, runtime.clock)
    const edits = new EditHandlers(deps)
    this.deps = { ...deps, hostName: deps.view.environment().hostName, edits, signer }
    this.link = signer === null ? null : new MemberRpc(deps, signer)
    const members = new MemberQueryClient(deps, this.link)
    this.signIn = new SignIn(deps, signer, members)
    this.calls = {
      ...operatorSessionHandlers(this.deps),
      ...treeHandlers(deps),
      ...edits.calls,
      ...serverHandlers(deps, members),
      ...historyHandlers(deps, members),
      ...restoreHandlers(deps, members, edits),
      ...leaderTransferHandlers(deps, edits),
    }
  }

  /** Serves a static file or an API call. `path` is relative to `/console/`. */
  async answer(request: HttpRequest, path: string): Promise<HttpResponse> {
    if (!path.startsWith(API_PREFIX))
      return request.method === 'GET' ? this.serveFile(path) : textResponse(405, '', { Allow: 'GET' })
    try {
      return await this.handleCall(request, `${request.method} ${path.slice(API_PREFIX.length)}`)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      const refusal: Refusal = { error: error.code, message: error.message }
      return jsonResponse(error.status, refusal)
    }
  }

  private serveFile(name: string): HttpResponse {
    const file = readPageFile(this.deps.runtime.disk, name)
    if (file === null) return textResponse(404, 'There is no such file.\n')
    const caching = file.isImmutable ? 'public, max-age=31536000, immutable' : 'no-cache'
    return response(200, file.type, file.bytes, { 'Cache-Control': caching })
  }

  /** Authenticates and dispatches an API call. `name` is the method and the call, such as `GET node`. */
  private async handleCall(request: HttpRequest, name: string): Promise<HttpResponse> {
    const { method, query, ended } = request
    // Abort reads when the client half-closes, so that a closed browser tab stops its queries here and on other members.
    if (method === 'GET' || name === 'POST member') request.endAtHalfClose?.()
    if (name === 'POST member' && this.link !== null) return this.link.answer(request)
    const body = method === 'POST' ? await readJsonBody(request, this.bodyBytesMax(await this.signIn.findSession(request))) : {}
    if (name === 'POST sign-in') {
      const begun = await this.signIn.signIn(request, bodyStringField(body, 'password'))
      return jsonResponse(200, describeOperatorSession(this.deps, begun.consoleSession), { 'Set-Cookie': begun.cookie })
    }
    // Look the session up again, because it may have ended while the body was being read.
    const consoleSession = await this.signIn.findSession(request)
    if (consoleSession === null) throw new Refused('signed out', 'Sign in to see this.')
    if (name === 'POST sign-out') {
      const { reply, cookie } = await this.signIn.signOut(request, consoleSession)
      return jsonResponse(200, reply, { 'Set-Cookie': cookie })
    }
    const handle = this.calls[name]
    if (handle === undefined) throw new Refused('bad request', `Unknown console call: ${name}.`)
    const call = { consoleSession, query, body, remoteAddress: clientAddress(request, this.deps), ended }
    if (method !== 'GET') return handle(call)
    // Only reads renew the cookie. They fail if a sign-in replaces the session meanwhile, so they cannot bring its cookie back.
    const answer = await this.whileEntitled(handle, call, name !== 'GET live')
    const cookie = await this.signIn.renewedCookie(request, consoleSession)
    return cookie === null ? answer : { ...answer, headers: { ...answer.headers, 'Set-Cookie': cookie } }
  }

  /**
   * Runs a read call and aborts it when the console session ends. If the result depends on the session's identities (`isPersonal`),
   * removing them also aborts the call.
   */
  private async whileEntitled(handle: ApiHandler, call: ApiCall, isPersonal: boolean): Promise<HttpResponse> {
    const { consoleSession, ended } = call
    const { consoleSessions } = this.deps
    const stopped = new AbortController()
    const running = { isPersonal, stop: (): void => stopped.abort() }
    const leave = (): void => {
      consoleSession.calls.delete(running)
      stopped.abort()
    }
    consoleSession.calls.add(running)
    if (ended.aborted) leave()
    else ended.addEventListener('abort', leave)
    const refusal = (): Refused =>
      new Refused('not allowed', 'You were signed out, or your identities changed, during this request.')
    const answer = await handle({ ...call, ended: stopped.signal })
    if (stopped.signal.aborted) throw refusal()
    const { body, isEndless = false } = answer
    if (body === undefined || typeof body === 'string' || body instanceof Uint8Array) return answer
    async function* chunks(all: AsyncIterable<string | Uint8Array>): AsyncGenerator<string | Uint8Array> {
      for await (const chunk of all) {
        if (consoleSessions.endIfIdle(consoleSession) || stopped.signal.aborted) break
        yield chunk
      }
      // Fail an interrupted download, so that the browser does not save a partial file as complete.
      if (stopped.signal.aborted && !isEndless) throw refusal()
    }
    return { ...answer, body: chunks(body) }
  }

  /** The size limit of a request body: enough for a password before sign-in, and afterwards for a node's data in base64. */
  private bodyBytesMax(consoleSession: ConsoleSession | null): number {
    return BODY_BYTES_MAX + (consoleSession === null ? 0 : Math.ceil((this.deps.config.juteMaxBuffer * 4) / 3))
  }
}

// The static files of the web page, which the build puts next to this module. They are read for each request, so an unused
// console keeps none of them in memory.

interface PageFile {
  readonly bytes: Uint8Array
  readonly type: string
  /** The file's name contains a hash of its content, so browsers may cache it forever. */
  readonly isImmutable: boolean
}

const TYPES: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  svg: 'image/svg+xml',
}

const START_PAGE = 'index.html'

/** Returns null if there is no such file. An empty name means `index.html`. */
function readPageFile(disk: Disk, name: string): PageFile | null {
  const fileName = name === '' ? START_PAGE : name
  const type = TYPES[/^[\w-]+\.([a-z]+)$/.exec(fileName)?.[1] ?? '']
  const bytes = type === undefined ? null : readBytes(disk, fileName)
  return type === undefined || bytes === null ? null : { bytes, type, isImmutable: fileName !== START_PAGE }
}

function readBytes(disk: Disk, fileName: string): Uint8Array | null {
  if (embeddedPage !== null) {
    const text = Object.hasOwn(embeddedPage, fileName) ? embeddedPage[fileName] : undefined
    return text === undefined ? null : Buffer.from(text, 'base64')
  }
  // The page is beside the bundled server. A server that runs from its sources uses the checkout's build.
  const bundle = import.meta.url.endsWith('.ts') ? '../../../../../dist/bundle' : '.'
  const path = fileURLToPath(new URL(`${bundle}/console-page/${fileName}`, import.meta.url))
  return disk.exists(path) ? disk.readFile(path) : null
}
