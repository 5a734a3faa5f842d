import { createInterface } from 'node:readline/promises'
import type { Environment } from './environment.ts'

/** Asks the user for confirmation. Any answer but yes, and the end of the input, count as no. */
export async function askConfirmation(question: string, environment: Environment): Promise<boolean> {
  environment.out(`${question} [y/N] `)
  const lines = createInterface({ input: process.stdin })
  try {
    for await (const line of lines) return /^y(es)?$/i.test(line.trim())
    return false
  } finally {
    lines.close()
  }
}
