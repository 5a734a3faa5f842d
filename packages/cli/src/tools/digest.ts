// `tskeeper digest`: prints the digest of a password, for ACLs and `superDigest`.

import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { generateDigest, isKnownHash } from '@tskeeper/server/internal/tools'
import { textLines } from '@tskeeper/storage/disk/text-file'
import { CommandError } from '../command/command-error.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'

const SYNTAX = {
  command: 'tskeeper digest',
  operands: '[USER]',
  description:
    'Reads a password and prints its digest, for an ACL (digest:USER:HASH:cdrwa) or for the setting ' +
    'DigestAuthenticationProvider.superDigest. USER defaults to super. On a terminal, the password is not shown.',
  options: { algorithm: { value: 'NAME', help: "the servers' DigestAuthenticationProvider.digestAlg (default: SHA1)" } },
} as const

/** The messages omit the arguments, which may contain the password. */
const PASSWORD_ADVICE = 'The password is read from the terminal or from standard input'

export async function runDigest(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const [user = 'super', ...more] = given.positionals
  const algorithm = given.values.algorithm ?? 'SHA1'
  if (more.length > 0) throw new CommandError(`Expected one user, but got ${more.length + 1} words. ${PASSWORD_ADVICE}`)
  // Reject `user:password`, because other users of the machine can see command lines.
  if (user === '' || user.includes(':')) throw new CommandError(`The user must be a name without a colon. ${PASSWORD_ADVICE}`)
  if (!isKnownHash(algorithm))
    throw new CommandError(`--algorithm must be a hash such as SHA1, SHA-256 or SHA-512, not ${algorithm}`)
  const password = await readPassword(user, environment)
  if (password === '') throw new CommandError('The password is empty')
  environment.out(`${generateDigest(`${user}:${password}`, algorithm)}\n`)
  return 0
}

/** Reads the first line of standard input, without echo on a terminal. */
async function readPassword(user: string, environment: Environment): Promise<string> {
  if (!process.stdin.isTTY) {
    for await (const { line } of textLines(process.stdin, 'the input')) return line
    return ''
  }
  environment.error(`Password of ${user}: `)
  // Readline echoes the input to its output, so discard the output.
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() })
  const lines = createInterface({ input: process.stdin, output: nowhere, terminal: true })
  try {
    for await (const line of lines) return line
    return ''
  } finally {
    lines.close()
    environment.error('\n')
  }
}
