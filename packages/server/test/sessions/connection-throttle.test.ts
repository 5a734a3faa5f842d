import { expect, test } from 'vitest'
import { ConnectionThrottle, type ConnectionThrottleSettings } from '../../src/sessions/connection-throttle.ts'

const OPTIONS: ConnectionThrottleSettings = {
  connectionMaxTokens: 4,
  connectionTokenFillTimeMs: 100,
  connectionTokenFillCount: 2,
  connectionFreezeTimeMs: -1,
  connectionDropIncrease: 0.25,
  connectionDropDecrease: 0.1,
  connectionDecreaseRatio: 0.25,
  isConnectionWeightEnabled: false,
  connectionGlobalSessionWeight: 3,
  connectionLocalSessionWeight: 1,
  connectionRenewSessionWeight: 2,
}

const BEGIN_MS = 1000.5

class Stage {
  readonly throttle: ConnectionThrottle
  nowMs = BEGIN_MS
  /** The next random number. */
  chance = 0.999

  constructor(options: Partial<ConnectionThrottleSettings> = {}) {
    this.throttle = new ConnectionThrottle({ ...OPTIONS, ...options }, this.nowMs, () => this.chance)
  }

  /** Sends `count` connect requests now, and returns how many are admitted. */
  admitted(count: number, kind: 'global' | 'local' | 'renewed' = 'global'): number {
    let admitted = 0
    for (let i = 0; i < count; i++) if (this.throttle.admit(kind, this.nowMs)) admitted++
    return admitted
  }

  wait(durationMs: number): this {
    this.nowMs += durationMs
    return this
  }
}

test('the bucket starts full, and admits exactly its size in connect requests at once', () => {
  const stage = new Stage()
  expect(stage.throttle.missingTokens).toBe(0)
  expect(stage.admitted(10)).toBe(4)
  expect(stage.throttle.missingTokens).toBe(4)
})

test('the bucket fills with the time that has passed', () => {
  const stage = new Stage()
  stage.admitted(4)
  expect(stage.wait(49).admitted(5)).toBe(0)
  expect(stage.wait(1).admitted(5)).toBe(1)
  expect(stage.wait(100).admitted(5)).toBe(2)
})

test('the bucket never exceeds its size, and earns no credit while it is full', () => {
  const stage = new Stage()
  expect(stage.wait(1_000_000).admitted(10)).toBe(4)
  expect(stage.wait(49).admitted(10)).toBe(0)
})

test('in the long run, the admission rate equals the fill rate, however often clients ask', () => {
  const stage = new Stage()
  stage.admitted(4)
  let admitted = 0
  for (let i = 0; i < 7000; i++) admitted += stage.wait(0.75).admitted(1)
  expect(admitted).toBe(105)
})

test('the bucket does not refill if fillCount is 0', () => {
  const stage = new Stage({ connectionTokenFillCount: 0 })
  stage.admitted(4)
  expect(stage.wait(1_000_000).admitted(1)).toBe(0)
})

test('without weights every connect request costs one token', () => {
  expect(new Stage().admitted(10, 'renewed')).toBe(4)
  expect(new Stage().admitted(10, 'local')).toBe(4)
})

test('with weights, the bucket size is measured in new global sessions, and other sessions cost less', () => {
  expect(new Stage({ isConnectionWeightEnabled: true }).admitted(20, 'global')).toBe(4)
  expect(new Stage({ isConnectionWeightEnabled: true }).admitted(20, 'renewed')).toBe(6)
  expect(new Stage({ isConnectionWeightEnabled: true }).admitted(20, 'local')).toBe(12)
})

test('with weights, the fill rate is also measured in new global sessions', () => {
  const stage = new Stage({ isConnectionWeightEnabled: true })
  stage.admitted(4)
  expect(stage.wait(100).admitted(10)).toBe(2)
  expect(stage.wait(100).admitted(10, 'local')).toBe(6)
})

test('without a freeze time, no request is dropped at random', () => {
  const stage = new Stage()
  stage.chance = 0
  stage.admitted(5)
  stage.wait(100)
  expect(stage.throttle.dropProbability).toBe(0)
  expect(stage.admitted(5)).toBe(2)
})

test('the drop probability rises by a step in each freeze time that ends with an empty bucket, up to 1', () => {
  const stage = new Stage({ connectionFreezeTimeMs: 10, connectionTokenFillCount: 0 })
  stage.admitted(4)
  const seen: number[] = []
  for (let i = 0; i < 6; i++) {
    stage.wait(11).admitted(3)
    seen.push(stage.throttle.dropProbability)
  }
  expect(seen).toEqual([0.25, 0.5, 0.75, 1, 1, 1])
})

test('the drop probability does not change within a freeze time', () => {
  const stage = new Stage({ connectionFreezeTimeMs: 10, connectionTokenFillCount: 0 })
  stage.admitted(4)
  stage.wait(11).admitted(1)
  stage.wait(10).admitted(1)
  expect(stage.throttle.dropProbability).toBe(0.25)
  stage.wait(1).admitted(1)
  expect(stage.throttle.dropProbability).toBe(0.5)
})

test('the drop probability falls to 0 while the bucket is nearly full, and is constant while it is half full', () => {
  const stage = new Stage({ connectionFreezeTimeMs: 10, connectionDropIncrease: 0.15 })
  stage.admitted(4)
  stage.wait(11).admitted(1)
  expect(stage.throttle.dropProbability).toBe(0.15)
  // Two of four tokens remain, so the bucket is neither empty nor nearly full.
  stage.wait(100).admitted(0)
  stage.throttle.admit('global', stage.nowMs)
  expect(stage.throttle.dropProbability).toBe(0.15)
  stage.wait(1000).throttle.admit('global', stage.nowMs)
  expect(stage.throttle.dropProbability).toBeCloseTo(0.05)
  stage.wait(1000).throttle.admit('global', stage.nowMs)
  expect(stage.throttle.dropProbability).toBe(0)
})

test('a connect request whose random number is below the drop probability is refused, and costs no token', () => {
  const stage = new Stage({ connectionFreezeTimeMs: 10, connectionTokenFillCount: 4 })
  stage.admitted(4)
  stage.wait(11).admitted(1)
  expect(stage.throttle.dropProbability).toBe(0.25)
  stage.wait(10)
  const missing = stage.throttle.missingTokens
  stage.chance = 0.2499
  expect(stage.admitted(1)).toBe(0)
  expect(stage.throttle.missingTokens).toBe(missing)
  stage.chance = 0.25
  expect(stage.admitted(1)).toBe(0)
  stage.wait(50)
  expect(stage.admitted(1)).toBe(1)
})

test('with weights, a bucket with too few tokens for a new session counts as empty', () => {
  const stage = new Stage({ isConnectionWeightEnabled: true, connectionFreezeTimeMs: 10, connectionTokenFillCount: 0 })
  // Takes eleven of the twelve tokens.
  stage.admitted(3, 'global')
  stage.admitted(1, 'renewed')
  stage.wait(11).admitted(1)
  expect(stage.throttle.missingTokens).toBe(11)
  expect(stage.throttle.dropProbability).toBe(0.25)
})
