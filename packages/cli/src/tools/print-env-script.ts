// For bin/zkEnv.sh: prints a file as UTF-8 with LF line endings, so that a shell can source it.

import { readFileSync } from 'node:fs'
import { readText, SHELL_COMMENTS } from '@tskeeper/storage/disk/text-file'
import type { Environment } from '../command/environment.ts'

export async function printEnvScript([path = '']: readonly string[], environment: Environment): Promise<number> {
  // The script sources this text from /dev/stdin, and keeps the file's real name in `tskeeper_file`.
  environment.out(readText(readFileSync(path), path, SHELL_COMMENTS).replace(/(?<=\$\{?)BASH_SOURCE\b/g, 'tskeeper_file'))
  return 0
}
