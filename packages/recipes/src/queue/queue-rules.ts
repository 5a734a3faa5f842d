// The checks of the arguments of the three queues.

import * as checks from '@tskeeper/client/internal/argument-checks'
import * as layouts from '@tskeeper/protocol/layouts'
import {
  ACL_OPTION_RULES,
  countRule,
  OPTIONS_ITERATOR_SIGNATURE,
  type OptionRuleTable,
  type Rule,
  rules,
  WAIT_METHOD_SIGNATURE,
  waitOptionsRule,
} from '../argument-rules.ts'
import type { JobListOptions } from './inspect/job-listing.ts'
import type { QueueOptions } from './job-queue.ts'
import type { QueueLimits } from './queue-limits.ts'
import { QUEUE_OPTION_HINTS } from './take/attempts.ts'
import { WORKER_OPTIONS_RULE } from './take/worker.ts'

const COUNT_MAX = rules.numeric(
  rules.rule(
    'a whole number above 0',
    (value) => value === Number.POSITIVE_INFINITY || (Number.isInteger(value) && Number(value) > 0),
  ),
)

// Reject a bare zod schema: it has `encode` and `decode`, too, but would fail every job.
const CODEC = rules.rule(
  'a codec such as textCodec or schemaCodec(schema)',
  (value) => ['encode', 'decode'].every((name) => typeof Object(value)[name] === 'function') && !('~standard' in Object(value)),
)
export const OPTIONS: Rule = rules.options<QueueOptions>(
  {
    attemptsMax: COUNT_MAX,
    codec: CODEC,
    resultCodec: CODEC,
    ...ACL_OPTION_RULES,
  },
  { hints: { 'limiter rate rateLimit runningMax': 'call queue.setLimits({ runningMax, rate })' } },
)

/** Keys and groups are limited in length, because they are part of the jobs' names, which workers keep in memory. */
function nameRule(lengthMax: number): Rule {
  return rules.rule(
    `a string of 1 to ${lengthMax} characters; pass the hash of a longer one, and String(id) for a number`,
    (value) => typeof value === 'string' && value.length > 0 && value.length <= lengthMax,
  )
}

const KEY = { deduplicationKey: nameRule(200) }
const GROUP = { group: nameRule(layouts.GROUP_LENGTH_MAX) }
const BY_KEY = rules.options<{ deduplicationKey: string }>({ deduplicationKey: rules.required(KEY.deduplicationKey) })
const JOB_FORMS = "a job's id or the path that put has returned"
const JOBS: Rule = {
  takesNull: true,
  check(value, warn) {
    if (value === null || typeof value === 'string') return value
    if (typeof value !== 'object') throw rules.mustBe(`${JOB_FORMS}, or { deduplicationKey }`, value)
    return BY_KEY.check(value, warn)
  },
}
const STATE = rules.rule("'waiting', 'delayed' or 'running'; allFailures lists the failed jobs", (value) =>
  ['waiting', 'delayed', 'running'].includes(value as string),
)
const LIST_OPTIONS = checks.endlessOptions<JobListOptions>({
  limit: COUNT_MAX,
  after: rules.text,
  signal: checks.signal,
  ...GROUP,
})
const LIMIT = rules.numeric(rules.integer(1, layouts.LIMIT_MAX))
const RATE = rules.options<NonNullable<QueueLimits['rate']>>(
  { count: rules.required(LIMIT), windowMs: rules.required(rules.numeric(rules.integer(1, layouts.WINDOW_MS_MAX))) },
  { example: '{ count: 100, windowMs: 60_000 }' },
)
const LIMITS_EXAMPLE = '{ runningMax: 5, rate: { count: 100, windowMs: 60_000 } }, where null removes a limit'
const orNull = (inner: Rule): Rule => ({
  takesNull: true,
  check: (value, warn) => (value === null ? null : inner.check(value, warn)),
})
const LIMIT_FIELDS = rules.options<QueueLimits>({ runningMax: orNull(LIMIT), rate: orNull(RATE) })
/** `setLimits(null)` is meant to remove the limits, so it must not count as missing options. */
const LIMITS: Rule = {
  check(value, warn) {
    if (!rules.isOptionsObject(value)) throw rules.mustBe(`an object such as ${LIMITS_EXAMPLE}`, value)
    return LIMIT_FIELDS.check(value, warn)
  },
}
/** A duration may be negative, as `time - Date.now()` is for a time that has passed. */
const DURATION_MS = rules.numeric(
  rules.duration(rules.number('a number of milliseconds up to a year, such as 10_000', -layouts.RANK_MAX, layouts.WINDOW_MS_MAX)),
)
const TAKE = waitOptionsRule({}, QUEUE_OPTION_HINTS)
const TAKE_METHODS = {
  cancel: { rejects: { jobs: JOBS, options: waitOptionsRule({ running: rules.flag }) } },
  runNow: { rejects: { job: JOBS, ...WAIT_METHOD_SIGNATURE.rejects } },
  job: { rejects: { job: JOBS, ...WAIT_METHOD_SIGNATURE.rejects } },
  take: { rejects: { options: TAKE } },
  poll: { rejects: { options: TAKE } },
  size: WAIT_METHOD_SIGNATURE,
  process: { rejects: { handler: rules.callback, options: WORKER_OPTIONS_RULE } },
  failures: WAIT_METHOD_SIGNATURE,
  allFailures: OPTIONS_ITERATOR_SIGNATURE,
  jobCounts: WAIT_METHOD_SIGNATURE,
  jobs: { throws: { state: STATE, options: LIST_OPTIONS } },
  pause: { rejects: { options: waitOptionsRule({ durationMs: DURATION_MS }) } },
  resume: WAIT_METHOD_SIGNATURE,
  isPaused: WAIT_METHOD_SIGNATURE,
  setLimits: { rejects: { limits: LIMITS, ...WAIT_METHOD_SIGNATURE.rejects } },
  limits: WAIT_METHOD_SIGNATURE,
}

const TIME = rules.numeric(rules.number('a Date, or a number of milliseconds since 1970'))
const DUE: Rule = { check: (value, warn) => TIME.check(Object(value) === value ? Object(value).valueOf() : value, warn) }
/** A delay may be negative, as `time - Date.now()` is for a time that has passed. */
const DELAY_MS = rules.numeric(
  rules.duration(rules.number('a number of milliseconds, such as 600_000', -layouts.RANK_MAX, layouts.RANK_MAX)),
)
const PUT_HINTS = {
  ...QUEUE_OPTION_HINTS,
  priority: 'only a PriorityQueue has it',
  dueMs: 'only DelayQueue.putAt has it',
  'timeout timeoutMs': 'deadlineMs limits this call; to limit the job, pass { timeoutMs } to process',
}

const CALL_HINTS = { ...PUT_HINTS, deduplicationKey: 'a job can answer only one call, so call takes no key' }

/** The rules for the options of `put` and of `call`, and for those of an attached put, which does not wait. */
type PutRules = Readonly<Record<'put' | 'call' | 'attached', Rule>>

function putRules<T>(table: OptionRuleTable<T>): PutRules {
  return {
    put: waitOptionsRule<object>({ ...table, ...GROUP, ...KEY }, PUT_HINTS),
    call: waitOptionsRule<object>({ ...table, ...GROUP }, CALL_HINTS),
    attached: rules.options<object>({ ...table, ...GROUP, ...KEY }, { hints: PUT_HINTS }),
  }
}

export const PUT: PutRules = putRules({ delayMs: DELAY_MS })
export const PUT_WITH_PRIORITY: PutRules = putRules({ priority: rules.required(countRule), delayMs: DELAY_MS })
export const PUT_WITH_DELAY: PutRules = putRules({ delayMs: rules.required(DELAY_MS) })
export const PUT_AT: Rule = putRules({ dueMs: rules.required(DUE) }).put

type JobMethod = 'put' | 'call' | 'take' | 'poll' | 'process' | 'cancel' | 'runNow' | 'job' | 'size' | 'failures' | 'jobCounts'
type SettingMethod = 'pause' | 'resume' | 'isPaused' | 'setLimits' | 'limits'
type Methods = Record<JobMethod | SettingMethod, { readonly rejects: rules.Signature }> &
  Record<'jobs' | 'allFailures', { readonly throws: rules.Signature }>

/** The signatures of the methods that all three queues have. */
export function methodsOf({ put, call }: PutRules): Methods {
  return {
    put: { rejects: { data: rules.anything, options: put } },
    call: { rejects: { data: rules.anything, options: call } },
    ...TAKE_METHODS,
  }
}
