// A web console user without a browser. It can send the page's requests and arbitrary others.

import { readFileSync } from 'node:fs'
import { type IncomingMessage, request } from 'node:http'
import { request as secureRequest } from 'node:https'

export interface VisitorReply {
  readonly status: number
  readonly headers: IncomingMessage['headers']
  readonly text: string
}

export interface VisitorRequest {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: unknown
}

export class ConsoleVisitor {
  #base: URL
  #cookie = ''
  readonly #authority: Buffer | undefined

  /** `url` is the address in the server's log. HTTPS needs the file of the authority. */
  constructor(url: string | null, authorityPath?: string) {
    this.#authority = authorityPath === undefined ? undefined : readFileSync(authorityPath)
    if (url === null) throw new Error('the server has no console')
    this.#base = new URL(url)
  }

  /** The token in the URL. */
  get token(): string {
    return decodeURIComponent(this.#base.hash.replace('#token=', ''))
  }

  get host(): string {
    return this.#base.host
  }

  /** `path` is relative to the page. */
  ask(path: string, { method = 'GET', headers = {}, body }: VisitorRequest = {}): Promise<VisitorReply> {
    return new Promise((resolve, reject) => {
      const sent = { ...(this.#cookie === '' ? {} : { Cookie: this.#cookie }), ...headers }
      const send = this.#base.protocol === 'https:' ? secureRequest : request
      const outgoing = send(new URL(path, this.#base), { method, headers: sent, ca: this.#authority }, (reply) => {
        // Unlike a browser, a visitor ignores the deletion of its cookie.
        this.#cookie = /^[^=]+=[^;]+/.exec(reply.headers['set-cookie']?.[0] ?? '')?.[0] ?? this.#cookie
        let text = ''
        reply.setEncoding('utf8')
        reply.on('data', (chunk: string) => (text += chunk))
        reply.on('end', () => resolve({ status: reply.statusCode ?? 0, headers: reply.headers, text }))
        reply.on('error', reject)
      })
      outgoing.on('error', reject)
      outgoing.end(body === undefined ? undefined : JSON.stringify(body))
    })
  }

  /** Sends a request with changes, as the page does. */
  post(name: string, body: object = {}, headers: Readonly<Record<string, string>> = {}): Promise<VisitorReply> {
    return this.ask(`api/${name}`, { method: 'POST', body, headers: { 'Content-Type': 'application/json', ...headers } })
  }

  async signIn(password: string = this.token): Promise<this> {
    const reply = await this.post('sign-in', { password })
    if (reply.status !== 200) throw new Error(`cannot sign in: ${reply.text}`)
    return this
  }

  /** Another visitor with the same cookie. HTTP only. */
  copy(): ConsoleVisitor {
    const copy = new ConsoleVisitor(this.#base.href)
    copy.#cookie = this.#cookie
    return copy
  }

  /** Switches to the server's new port after a restart, and keeps the cookie. Outside of tests the port does not change. */
  follow(url: string | null): void {
    this.#base = new URL(url ?? '')
    this.#cookie = this.#cookie.replace(/^tskeeper-console-\d+/, `tskeeper-console-${this.#base.port}`)
  }

  /** Reads data like the page; returns errors as answers. */
  async read<Reply>(name: string, query: Readonly<Record<string, string>> = {}): Promise<Reply> {
    const { text } = await this.ask(`api/${name}?${new URLSearchParams(query).toString()}`)
    return JSON.parse(text) as Reply
  }

  /** Yields the events of a feed until the consumer stops. */
  async *events<Event>(path: string): AsyncGenerator<Event> {
    const reply = await new Promise<IncomingMessage>((resolve, reject) => {
      request(new URL(path, this.#base), { headers: { Cookie: this.#cookie } }, resolve)
        .on('error', reject)
        .end()
    })
    try {
      let text = ''
      for await (const chunk of reply.setEncoding('utf8')) {
        text += String(chunk)
        const events = text.split('\n\n')
        text = events.pop() ?? ''
        for (const event of events) yield JSON.parse(event.slice(event.indexOf('data: ') + 6)) as Event
      }
    } finally {
      reply.destroy()
    }
  }

  /** Waits for the first event with this name in the live feed. */
  event<Event>(name: string): Promise<Event> {
    return new Promise((resolve, reject) => {
      const outgoing = request(new URL('api/live', this.#base), { headers: { Cookie: this.#cookie } }, (reply) => {
        let text = ''
        reply.setEncoding('utf8')
        reply.on('data', (chunk: string) => {
          text += chunk
          const data = new RegExp(`^event: ${name}\ndata: (.*)\n\n`, 'm').exec(text)?.[1]
          if (data === undefined) return
          outgoing.destroy()
          resolve(JSON.parse(data) as Event)
        })
        reply.on('end', () => reject(new Error(`the feed ended without ${name}: ${text}`)))
      })
      outgoing.on('error', reject)
      outgoing.end()
    })
  }
}
