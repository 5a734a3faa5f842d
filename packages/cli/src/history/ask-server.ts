// Puts a question about the past to a running server, through its admin port.

import type { IncomingMessage } from 'node:http'
import { request as plainRequest } from 'node:http'
import { request as secureRequest } from 'node:https'
import { type AnswerItem, parseAnswerLine, type Question } from '@tskeeper/server/history'
import { adminAddress } from '../admin-client.ts'
import { CommandError } from '../command-error.ts'
import type { Environment } from '../environment.ts'
import { textLines } from '../shell/text/text-lines.ts'
import type { HistoryPlace } from './history-place.ts'

const PREFIX = '/history'
const CONNECT_TIMEOUT_MS = 10_000

export async function* askServer(
  admin: string,
  question: Question,
  { auth }: HistoryPlace,
  { variables }: Environment,
): AsyncGenerator<AnswerItem> {
  const url = adminAddress(admin, '--admin')
  url.pathname = PREFIX
  url.search = new URLSearchParams({ question: JSON.stringify(question) }).toString()
  const response = await get(url, auth ?? variables['TSKEEPER_AUTH'] ?? 'ip')
  if (response.statusCode !== 200) throw new CommandError(`${url.host} does not answer: ${await refusalIn(response)}`)
  for await (const { line } of textLines(response, url.host)) yield parseAnswerLine(line)
}

function get(url: URL, authorization: string): Promise<IncomingMessage> {
  const request = (url.protocol === 'https:' ? secureRequest : plainRequest)(url, { headers: { authorization }, agent: false })
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => request.destroy(new Error('no connection')), CONNECT_TIMEOUT_MS)
    request.on('socket', (socket) => socket.once('connect', () => clearTimeout(timer)))
    request.on('response', resolve)
    request.on('error', (error) => {
      clearTimeout(timer)
      reject(new CommandError(`There is no admin server at ${url.host}: ${error.message || error.name}`))
    })
    request.end()
  })
}

async function refusalIn(response: IncomingMessage): Promise<string> {
  const pieces: Buffer[] = []
  for await (const piece of response) pieces.push(piece as Buffer)
  try {
    const { error } = JSON.parse(Buffer.concat(pieces).toString('utf8')) as { readonly error?: unknown }
    if (typeof error === 'string') return error
  } catch {
    // A page for people. Servers of Apache's and older releases know no such question.
  }
  return `status ${response.statusCode}. Is it the admin port of a tskeeper server that can be asked about its history?`
}
