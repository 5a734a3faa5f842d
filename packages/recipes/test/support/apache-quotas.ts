import { onTestFinished, vi } from 'vitest'
import { JobRoom } from '../../../core/src/txn/job-room.ts'

/** Until the test ends, the servers in this process check quotas as Apache's do, without an exemption for queues. */
export function withApacheQuotas(): void {
  const spy = vi.spyOn(JobRoom.prototype, 'takeQuota').mockReturnValue(false)
  onTestFinished(() => spy.mockRestore())
}
