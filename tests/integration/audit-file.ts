import { existsSync, readFileSync } from 'node:fs'
import { eventually } from '../../packages/testing/src/eventually.ts'

/** The whole audit log of a stopped server. A stop does not wait for an opening of the file that is in progress. */
export function finalAuditText(file: string): Promise<string> {
  const read = (): string | null => {
    const text = existsSync(file) ? readFileSync(file, 'utf8') : ''
    return text.includes('operation=serverStop') ? text : null
  }
  return eventually(read, () => `${file} does not record the stop`)
}
