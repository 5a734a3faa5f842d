// Uploads a backup to a server. If the response is lost or ambiguous, polls the server to learn whether it was restored.

import { hexText } from '@tskeeper/protocol/basics'
import type { Backup } from '@tskeeper/server/internal/offline/backup-reader'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { type AdminResponse, sendAdminCommand, withTransferProgress } from '../connect/admin-client.ts'
import type { RestoreArguments } from './restore-options.ts'
import { queryRestoreStatus, type RestoreStatus } from './restore-status.ts'
import { registerSignalCleanup } from './work-directory.ts'

const POLL_COUNT = 20
const POLL_INTERVAL_MS = 500
/** HTTP statuses from this one up leave the outcome unknown: a proxy may have timed out, or the server lost its leader mid-restore. */
const STATUS_UNCLEAR_MIN = 502
const CLEAR_REFUSAL = /nothing was changed|kept their previous data|enabled=false|not currently serving/

/** Resolves when the data is replaced. `before` is the state before the restore. */
export async function uploadBackup(
  given: RestoreArguments,
  backup: Backup,
  { server, forecast: before }: { readonly server: URL; readonly forecast: RestoreStatus },
  environment: Environment,
): Promise<void> {
  // Fail early if restores are disabled. The server would drop a large upload before its error response could be read.
  if (!before.is_enabled) throw new CommandError('The backup was not restored: admin.restore.enabled=false')
  let sentBytes = 0
  async function* chunks(): AsyncGenerator<Uint8Array> {
    const transfer = { label: `Sending to ${server.host}`, sizeBytes: backup.sizeBytes }
    for await (const chunk of withTransferProgress(backup.read(), transfer, environment)) {
      sentBytes += chunk.length
      yield chunk
    }
  }
  const isSent = (): boolean => sentBytes === backup.sizeBytes
  using _ = registerSignalCleanup(() => environment.error(isSent() ? `${unknownText(before)}\n` : 'Nothing was changed.\n'))
  const skip = given.skippedEpochs === null ? '' : `&skip_epochs=${given.skippedEpochs}`
  const command = `restore?anew=true&end_sessions=${given.ending}${skip}`
  const reply = await sendAdminCommand(server, command, given.connector, chunks()).catch((failure: unknown): AdminResponse => {
    if (!(failure instanceof CommandError)) throw failure
    if (sentBytes === 0) return { status: 0, error: failure.message, fields: {} }
    const when = isSent() ? 'before its answer' : 'during the upload'
    return { status: STATUS_UNCLEAR_MIN, error: `the connection to ${server.host} broke ${when}`, fields: {} }
  })
  if (reply.error === null && 'command' in reply.fields) return
  // Treat a success without a result as an unknown outcome, because a proxy may have sent it.
  const [status, error] =
    reply.error === null ? [STATUS_UNCLEAR_MIN, `${server.host} sent no result`] : [reply.status, reply.error]
  if (!isSent() || status < STATUS_UNCLEAR_MIN || CLEAR_REFUSAL.test(error))
    throw new CommandError(`The backup was not restored: ${error}`)
  environment.error(`The restore was not confirmed: ${error}\n`)
  environment.progress?.('Asking for the outcome')
  if (!(await isRestoredSince(before, server, given, environment))) throw new CommandError(unknownText(before))
}

/** Polls for a restore newer than `before`. False is inconclusive, because the server may still be loading the backup. */
async function isRestoredSince(
  before: RestoreStatus,
  server: URL,
  { connector }: RestoreArguments,
  environment: Environment,
): Promise<boolean> {
  for (let left = POLL_COUNT; left > 0; left--) {
    await environment.sleep(POLL_INTERVAL_MS)
    const now = await queryRestoreStatus(server, connector).catch((error: unknown) => {
      if (!(error instanceof CommandError)) throw error
    })
    if (now?.has_quorum === true && now.restored_at !== before.restored_at) return true
  }
  return false
}

function unknownText({ restored_at }: RestoreStatus): string {
  const sign = restored_at === 0 ? 'shows a line "Restored at"' : `shows another "Restored at" than ${hexText(restored_at)}`
  return (
    'The whole backup was sent, and it is unknown whether it was restored. Either all members get it, or all keep their data. ' +
    `To find out, run tskeeper status --wait, and then tskeeper restore without --yes: if it ${sign}, the backup was restored`
  )
}
