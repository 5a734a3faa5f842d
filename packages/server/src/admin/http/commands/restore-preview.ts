// `GET /commands/restore?forecast=true`: tells `tskeeper restore` whether a restore is possible and which data it would replace.

import type { Steps } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import type { HttpResponse } from '../../../runtime/http.ts'
import { collectEnsembleStatus } from '../../console/ensemble-status.ts'
import { type CommandContext, commandResponse } from '../command.ts'

/** Describes the data that a restore would replace. `hasMarks` adds `EphemeralChecksums`, which need a walk of all ephemerals. */
export async function previewRestore(
  { view, runtime, data, scheduler, restoreLimit }: CommandContext,
  hasMarks: boolean,
  isEnabled: boolean,
  refusal: string | null,
): Promise<HttpResponse> {
  const { members, quorum } = await collectEnsembleStatus(view, runtime)
  const marks = hasMarks ? await inSteps(data.ephemeralMarks(), scheduler) : null
  const { sessionIds, restoredAt, wasUsed } = data.describe()
  const { readings, ensemble } = view
  return commandResponse('restore', {
    server_id: ensemble?.serverId ?? null,
    leader_id: ensemble?.leaderId ?? null,
    has_quorum: ensemble === null || ensemble.phase === 'broadcast',
    voter_count: quorum?.voterCount ?? 1,
    last_zxid: view.lastZxid,
    restored_at: restoredAt,
    skips_epochs: true,
    is_enabled: isEnabled,
    ...(refusal !== null && { refusal }),
    wait_time: Math.ceil(restoreLimit.waitMs(view.monotonicMs())),
    node_count: readings.znodeCount,
    is_root_open: view.openSystemNodes().isRootAdministered,
    session_ids: sessionIds.map(hexText),
    ...(marks && { session_marks: sessionIds.map((id) => marks.markOf(id)) }),
    ...(marks && { was_used: wasUsed }),
    members: members.map(({ id, address, isVoter, state, problem, report }) => ({
      id,
      address,
      is_voter: isVoter,
      state,
      problem,
      software: report?.software ?? null,
      mode: report?.mode ?? null,
      node_count: report?.nodeCount ?? null,
    })),
  })
}

async function inSteps<T>(steps: Steps<T>, scheduler: CommandContext['scheduler']): Promise<T> {
  for (; ; await scheduler.pause()) {
    const step = steps.next(true)
    if (step.done === true) return step.value
  }
}
