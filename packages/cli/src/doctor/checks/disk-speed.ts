import { capitalize, type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

/** The p99 fsync latency that triggers a warning. A healthy disk needs under 10 ms, even a spinning disk with a write cache. */
const SLOW_MS = 100

/** Reports disks that hang or sync slowly. */
export function checkDiskSpeed(info: EnsembleInfo): readonly Finding[] {
  return membersWithDiagnosis(info).flatMap(({ name, diagnosis }): Finding[] => {
    if (diagnosis.hung_disk !== null) {
      const { operation, path, duration } = diagnosis.hung_disk
      return [
        {
          severity: 'error',
          problem: `${capitalize(name)} has a disk that hangs: a ${operation} of ${path} has been pending for ${Math.floor(duration / 1000)} s.`,
          meaning: 'If its data is on that disk, it acknowledges no writes. Treat it as failed before you stop another member.',
          remedy: 'Check the kernel log and the state of the volume. The server resumes automatically when the disk responds.',
        },
      ]
    }
    const recentMs = diagnosis.log_sync.recent_p99
    if (recentMs === null || recentMs < SLOW_MS) return []
    return [
      {
        severity: 'warning',
        problem: `${capitalize(name)} syncs its log slowly: 1 % of syncs take ${Math.round(recentMs)} ms or more.`,
        meaning: diagnosis.is_archive
          ? 'The archive may fall behind. Clients are not affected.'
          : 'Each write waits for a sync on more than half of the voters. A slow leader, or two slow voters of three, slow all clients down.',
        remedy:
          'Put the transaction logs on a dedicated disk (dataLogDir), preferably an SSD, and look for other programs that write to it. Also check the CPU load, which lengthens the measured time. The figure covers up to ten minutes, so the cause may be over.',
      },
    ]
  })
}
