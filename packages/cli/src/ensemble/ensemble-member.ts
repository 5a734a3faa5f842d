// Runs a member of a local ensemble. It stops when the parent process exits, even if the parent was killed.

import { runServer } from '@tskeeper/server/internal/launcher-api'

export async function runEnsembleMember(args: readonly string[]): Promise<number> {
  // Emit the event directly, because on Windows a real signal would end the process without running its handler.
  process.once('disconnect', () => {
    if (!process.emit('SIGTERM', 'SIGTERM')) process.exit()
  })
  return runServer(args)
}
