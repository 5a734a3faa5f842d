// Application tests replace the timers by fake ones. A server and clients in the same process must still work.

import { mock } from 'node:test'
import { connect } from '@tskeeper/client'
import { Lock } from '@tskeeper/recipes'
import { startServer } from '@tskeeper/testing'
import { expect, test, vi } from 'vitest'

const FAKES: Readonly<Record<string, { begin(): void; end(): void }>> = {
  'Vitest and Jest': { begin: () => vi.useFakeTimers(), end: () => vi.useRealTimers() },
  'node:test': {
    begin: () => mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'] }),
    end: () => mock.timers.reset(),
  },
}

test.each(Object.entries(FAKES))('the fake timers of %s stop neither a server nor a client nor a recipe', async (_name, fake) => {
  fake.begin()
  try {
    await using server = await startServer()
    await using zk = await connect(server.connectString, { sessionTimeoutMs: 500, deadlineMs: 20_000 })
    await using lease = await new Lock(zk, '/lock').acquire({ deadlineMs: 20_000 })
    await expect(new Lock(zk, '/lock').acquire({ deadlineMs: 50 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    expect(lease.signal.aborted).toBe(false)
  } finally {
    fake.end()
  }
})
