// What the parts of a worker know about their queue.

import type { Acl } from '@tskeeper/client'
import type { Codec } from '../../value/codec.ts'
import type { QueueExtension } from '../queue-extension.ts'
import type { QueueHome } from '../queue-home.ts'
import type { QueueLimiter } from '../queue-limits.ts'
import type { QueuePause } from '../queue-pause.ts'
import type { Acknowledgements } from './acknowledgements.ts'
import type { ClaimsDirectory } from './claims-directory.ts'
import type { WorkerTerms } from './worker-terms.ts'

/** There is one for each queue object. */
export interface SourceQueue {
  readonly home: QueueHome
  readonly acl: readonly Acl[]
  readonly attemptsMax: number
  readonly resultCodec: Codec<unknown> | undefined
  readonly extension: QueueExtension
  readonly pause: QueuePause
  readonly limits: QueueLimiter
  readonly terms: WorkerTerms
  readonly acknowledgements: Acknowledgements
  readonly claimsDirectory: ClaimsDirectory
}
