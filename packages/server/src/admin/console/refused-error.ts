import type { RefusalCode } from './api.ts'

const STATUS: Readonly<Record<RefusalCode, number>> = {
  'bad request': 400,
  'signed out': 401,
  'wrong password': 403,
  'not allowed': 403,
  'no such node': 404,
  conflict: 409,
  'too long': 413,
  'too many attempts': 429,
  'not serving': 503,
  busy: 503,
  'no history': 503,
}

/** An API request was refused. The page shows the message to the operator. */
export class Refused extends Error {
  readonly code: RefusalCode

  constructor(code: RefusalCode, message: string) {
    super(message)
    this.name = 'Refused'
    this.code = code
  }

  get status(): number {
    return STATUS[this.code]
  }
}
