import type { Environment } from '../command/environment.ts'
import { type LaunchSettings, serverCommandLine, serverOutputPath } from '../command/launch-settings.ts'

/** Prints the shell command that starts a server in the background. */
export async function printCommand(settings: LaunchSettings, environment: Environment): Promise<number> {
  const words = serverCommandLine(settings, environment).map(quote)
  environment.out(`${words.join(' ')} >> ${quote(serverOutputPath(settings, environment))} 2>&1 < /dev/null\n`)
  return 0
}

function quote(word: string): string {
  return `"${word.replaceAll(/["\\$`]/g, '\\$&')}"`
}
