// Parses the JSON object in the body of a POST request.

import { validatePath } from '@tskeeper/protocol/server'
import { HttpError, type HttpRequest } from '../../runtime/http.ts'
import { Refused } from './refused-error.ts'

export type RequestBody = Readonly<Record<string, unknown>>

/** Parses the body. Requires the JSON content type, which a cross-origin page cannot send without a CORS preflight. */
export async function readJsonBody(request: HttpRequest, lengthMax: number): Promise<RequestBody> {
  if (request.header('content-type')?.startsWith('application/json') !== true)
    throw new Refused('bad request', 'JSON is expected.')
  const decoder = new TextDecoder()
  let text = ''
  try {
    for await (const chunk of request.body(lengthMax)) text += decoder.decode(chunk, { stream: true })
  } catch (error) {
    // Convert the error, because the page can only show refusals in JSON.
    if (!(error instanceof HttpError) || error.status !== 413) throw error
    throw new Refused('too long', `${error.message}. For the data of a node, jute.maxbuffer sets this limit.`)
  }
  try {
    const value: unknown = JSON.parse(text)
    if (typeof value === 'object' && value !== null) return value as RequestBody
  } catch {
    // Invalid JSON falls through to the error below.
  }
  throw new Refused('bad request', 'The body is not a JSON object.')
}

export function bodyStringField(body: RequestBody, name: string): string {
  const value = body[name]
  if (typeof value !== 'string') throw new Refused('bad request', `${name} is missing.`)
  return value
}

export function bodyIntegerField(body: RequestBody, name: string): number {
  const value = body[name]
  if (typeof value !== 'number' || !Number.isInteger(value)) throw new Refused('bad request', `${name} is missing.`)
  return value
}

/** Reads a base64 field. */
export function bodyBase64Field(body: RequestBody, name: string): Uint8Array {
  return Buffer.from(bodyStringField(body, name), 'base64')
}

export function checkedPath(path: string): string {
  const refusal = validatePath(path)
  if (refusal !== null) throw new Refused('bad request', refusal)
  return path
}
