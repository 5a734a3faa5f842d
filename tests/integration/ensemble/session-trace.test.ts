// The report with which the bad day explains a lost session.

import { connect, nodeRuntime, silentLogger } from '@tskeeper/client'
import { startServer } from '@tskeeper/testing'
import { expect, test } from 'vitest'
import { PauseDetector } from '../../../packages/server/src/telemetry/metrics/pause-detector.ts'
import { explainLoss, traceSession, watchPauses } from '../../faults/drill/session-trace.mjs'
import { ManualTime } from '../../support/manual-time.ts'

test("a lost session's report has its last packets, its attempts, and the pauses of client and server", async () => {
  const log: string[] = []
  const logger = { ...silentLogger, info: (line: string) => void log.push(line) }
  const clock = new ManualTime()
  const lateTimers = { soon() {}, after: (delayMs: number, action: () => void) => clock.after(delayMs + 3000, action) }
  const pauses = watchPauses({ clock, timers: lateTimers })
  const options = { pauseMonitorSleepTimeMs: 500, pauseInfoThresholdMs: 1000, pauseWarnThresholdMs: 10_000 }
  new PauseDetector(options, clock, lateTimers, logger, { record() {} } as never).start()
  clock.advance(4000)
  const [serverPause] = log

  await using server = await startServer({ logger })
  let report = ''
  const { runtime, onState } = traceSession(nodeRuntime(), pauses, (session, trace) => {
    report = explainLoss(session, trace, { 'server-1': log.join('\n') })
  })
  await using zk = await connect(server.connectString, { runtime, renewSession: true, logger: silentLogger })
  zk.on('state', onState)
  for (let count = 0; count < 100; count++) await zk.exists('/')
  await server.expireSession(zk.sessionId)
  await expect.poll(() => report, { timeout: 60_000 }).toContain('the client is expired')

  expect(report).toContain('the process has paused for 3000 ms')
  expect(report).toMatch(/1 to \S+ begins.*sends 18 bytes.*receives 88 bytes.*2 to \S+ begins/s)
  expect(report.match(/ sends /g)).toHaveLength(40)
  expect(report).toContain(`--- server-1\n${serverPause}`)
  expect(report).toMatch(/^--- session (\w+)\n.*Expiring session \1 /s)
})
