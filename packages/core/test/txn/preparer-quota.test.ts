// Quota checks during prepare: which limit applies, and whether a request is refused or only reported.

import { ErrorCode, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import type { QuotaViolation } from '../../src/tree/quota-table.ts'
import { bytesOf, codesOf, openAcl, PreparerFixture } from './preparer-fixture.ts'

interface Limited {
  readonly bench: PreparerFixture
  /** The exceeded limits that were reported, in order. */
  readonly reports: QuotaViolation[]
}

/** A tree with these limits on /q. The initial usage is /q itself, with two bytes of data. */
function limited(limits: string, isQuotaEnforced = true): Limited {
  const reports: QuotaViolation[] = []
  const bench = new PreparerFixture({}, { isQuotaEnforced, onQuotaExcess: (excess) => reports.push(excess) })
  bench.apply(bench.create('/q', 'xx'), bench.create('/zookeeper/quota/q', null))
  bench.apply(bench.create('/zookeeper/quota/q/zookeeper_limits', limits))
  bench.apply(bench.create('/zookeeper/quota/q/zookeeper_stats', 'count=0,bytes=0'))
  return { bench, reports }
}

const usage = (bench: PreparerFixture): string | null => bench.data('/zookeeper/quota/q/zookeeper_stats')

test('a soft limit is reported and lets the request pass', () => {
  const { bench, reports } = limited('count=2,bytes=5')
  expect(bench.run(bench.create('/q/a', 'yyy'))).toBe(0)
  expect(reports).toEqual([])
  expect(bench.run(bench.create('/q/b', ''))).toBe(0)
  expect(reports).toEqual([{ path: '/q', what: 'count', isHard: false, limit: 2, usage: 3 }])
  expect(bench.run(bench.setData('/q/b', 'z'))).toBe(0)
  expect(reports.at(-1)).toEqual({ path: '/q', what: 'bytes', isHard: false, limit: 5, usage: 6 })
  expect(usage(bench)).toBe('count=3,bytes=6')
})

test('a hard limit can be reached but not exceeded', () => {
  const { bench, reports } = limited('count=-1,bytes=-1=;byteHardLimit=5;countHardLimit=3')
  expect(bench.run(bench.create('/q/a', 'yyy'))).toBe(0)
  expect(bench.run(bench.create('/q/b', 'z'))).toBe(ErrorCode.QUOTA_EXCEEDED)
  expect(reports.at(-1)).toEqual({ path: '/q', what: 'bytes', isHard: true, limit: 5, usage: 6 })
  expect(bench.run(bench.create('/q/b', ''))).toBe(0)
  expect(bench.run(bench.create('/q/c', null))).toBe(ErrorCode.QUOTA_EXCEEDED)
  expect(reports.at(-1)).toMatchObject({ what: 'count', isHard: true, limit: 3, usage: 4 })
  expect(bench.run(bench.setData('/q/b', 'z'))).toBe(ErrorCode.QUOTA_EXCEEDED)
  expect(bench.run(bench.setData('/q/a', 'zzz'))).toBe(0)
  expect(bench.run(bench.delete('/q/b'))).toBe(0)
  expect(bench.run(bench.create('/q/c', ''))).toBe(0)
})

test('a hard limit overrides the soft limit of the same kind', () => {
  const { bench, reports } = limited('count=1,bytes=1=;byteHardLimit=100;countHardLimit=100')
  expect(bench.run(bench.create('/q/a', 'yyy'))).toBe(0)
  expect(reports).toEqual([])
})

test('a hard byte limit takes precedence over a soft count limit', () => {
  const { bench, reports } = limited('count=1,bytes=-1=;byteHardLimit=3')
  expect(bench.create('/q/a', 'yy').code).toBe(ErrorCode.QUOTA_EXCEEDED)
  expect(reports).toEqual([{ path: '/q', what: 'bytes', isHard: true, limit: 3, usage: 4 }])
  expect(bench.create('/q/a', '').code).toBe(0)
  expect(reports.at(-1)).toMatchObject({ what: 'count', isHard: false })
})

test('a hard count limit takes precedence over a soft byte limit', () => {
  const { bench, reports } = limited('count=-1,bytes=1=;countHardLimit=1')
  expect(bench.create('/q/a', 'yy').code).toBe(ErrorCode.QUOTA_EXCEEDED)
  expect(reports).toEqual([{ path: '/q', what: 'count', isHard: true, limit: 1, usage: 2 }])
})

test('without enforcement everything passes, and is reported', () => {
  const { bench, reports } = limited('count=-1,bytes=-1=;byteHardLimit=2;countHardLimit=1', false)
  expect(bench.run(bench.create('/q/a', 'yyy'))).toBe(0)
  expect(reports).toHaveLength(1)
})

test('a change that shrinks the data is refused while the usage stays above the hard limit', () => {
  const { bench } = limited('count=-1,bytes=-1=;byteHardLimit=4')
  bench.apply(bench.create('/q/a', 'y'))
  bench.apply(bench.setData('/zookeeper/quota/q/zookeeper_limits', 'count=-1,bytes=-1=;byteHardLimit=1'))
  expect(bench.setData('/q', 'x').code).toBe(ErrorCode.QUOTA_EXCEEDED)
  // Data of the same length does not change the usage, so the quota is not checked.
  expect(bench.setData('/q', 'ab').code).toBe(0)
  expect(bench.setData('/q', '').code).toBe(0)
})

test('deletes and changes of ACLs are never refused', () => {
  const { bench } = limited('count=-1,bytes=-1=;byteHardLimit=0;countHardLimit=0')
  expect(bench.setAcl('/q', openAcl).code).toBe(0)
  expect(bench.delete('/q').code).toBe(0)
})

test('only applied usage counts, so a multi and pipelined requests can exceed a quota', () => {
  const { bench } = limited('count=-1,bytes=-1=;countHardLimit=2')
  const create = (path: string) => ({ op: Op.create, request: { path, data: bytesOf(''), acl: openAcl, flags: 0 } }) as const
  const multi = bench.multi(create('/q/a'), create('/q/b'))
  const pipelined = bench.create('/q/c')
  expect([...codesOf(multi), pipelined.code]).toEqual([0, 0, 0])
  bench.apply(multi, pipelined)
  expect(usage(bench)).toBe('count=4,bytes=2')
  expect(codesOf(bench.multi(create('/x'), create('/q/d')))).toEqual([0, ErrorCode.QUOTA_EXCEEDED])
})

test.each(['nonsense', 'count=x,bytes=1', 'count=', '=1', ',count=1', 'count=1.5', 'count=1\n', 'bytes=9223372036854775808'])(
  'the quota text %j is refused with BADARGUMENTS, also if quotas are not enforced',
  (text) => {
    const { bench } = limited('count=5', false)
    bench.apply(bench.create('/zookeeper/quota/new'))
    for (const name of ['zookeeper_limits', 'zookeeper_stats']) {
      expect(bench.run(bench.create(`/zookeeper/quota/new/${name}`, text))).toBe(ErrorCode.BAD_ARGUMENTS)
      expect(bench.run(bench.setData(`/zookeeper/quota/q/${name}`, text))).toBe(ErrorCode.BAD_ARGUMENTS)
      expect(bench.run(bench.create(`/q/${name}`, text))).toBe(0)
    }
    expect(bench.run(bench.create('/zookeeper/quota/new/other', text))).toBe(0)
  },
)

test.each([null, '', 'count=+1;;other=2,', 'count==1', 'bytes=9223372036854775807'])('the quota text %j is accepted', (text) => {
  const { bench } = limited('count=5')
  expect(bench.run(bench.setData('/zookeeper/quota/q/zookeeper_limits', text))).toBe(0)
})

test.each(['zookeeper_limits', 'zookeeper_stats'])('%s for the root is refused with BADARGUMENTS', (name) => {
  expect(new PreparerFixture().create(`/zookeeper/quota/${name}`, 'count=1').code).toBe(ErrorCode.BAD_ARGUMENTS)
})

test('a quota without its limits node or stats node is ignored', () => {
  const { bench } = limited('count=-1,bytes=-1=;countHardLimit=1')
  bench.apply(bench.delete('/zookeeper/quota/q/zookeeper_stats'))
  expect(bench.create('/q/a').code).toBe(0)
  const { bench: other } = limited('count=-1,bytes=-1=;countHardLimit=1')
  other.apply(other.delete('/zookeeper/quota/q/zookeeper_limits'))
  expect(other.create('/q/a').code).toBe(0)
})

test('a quota does not cover siblings with the same name prefix', () => {
  const { bench } = limited('count=-1,bytes=-1=;countHardLimit=1')
  expect(bench.create('/quite').code).toBe(0)
  expect(bench.create('/q/a').code).toBe(ErrorCode.QUOTA_EXCEEDED)
})
