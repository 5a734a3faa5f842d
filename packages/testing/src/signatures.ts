// The valid arguments of this package's functions. A mistake throws a `TypeError`, or emits a process warning if it can be ignored.

import { entryOfFileKey, fileKeys, rules } from '@tskeeper/server/config'
import type { TestEnsembleOptions } from './start-ensemble.ts'
import type { TestServerOptions } from './start-server.ts'
import type { StorageOptions } from './storage.ts'
import type { TestEnsemble } from './test-ensemble.ts'
import type { TestServer } from './test-server.ts'

const { each, implementing, integer, list, numeric, optional, options, rule } = rules

export const REPORTER: rules.Reporter<unknown> = {
  error: (message) => new TypeError(message),
  warn(message) {
    if (rules.isNewWarning(REPORTER, message)) process.emitWarning(`testing: ${message}`, { type: 'TskeeperWarning' })
  },
}

/** Checks the arguments of a function, and converts them in place. */
export function checkArguments(call: string, signature: rules.Signature, values: unknown[]): void {
  rules.checker(call, signature, REPORTER)(values, null)
}

/** The zoo.cfg keys that this package sets itself, and the options that control them. */
const OWN_KEYS: Readonly<Record<string, string>> = { clientPort: 'port', dataDir: 'directory' }

const propertyValue = rule(
  'a string, a number or a boolean',
  (value) => !/^\[object |^null$/.test(String(value)) && typeof value !== 'function',
)

/** Checks the keys here, because the server only logs unknown keys and its logger is silent by default. */
const properties: rules.Rule = {
  check(value, warn) {
    // `start` gets unrelated arguments when it is used as a test hook or passed to `then`.
    if (typeof value === 'function' || typeof value === 'boolean' || (typeof value === 'string' && !/=|^\d+$/.test(value))) {
      warn(`a ${typeof value} passed as the properties is ignored`)
      return undefined
    }
    if (!rules.isFields(value)) throw rules.mustBe('an object with keys of zoo.cfg, such as { tickTime: 50 }', value)
    const lines = Object.entries(value).filter(([, given]) => given !== undefined)
    for (const [key, given] of lines) {
      if (Object.hasOwn(OWN_KEYS, key)) warn(`the property ${key} is ignored; use the option ${OWN_KEYS[key]}`)
      if (entryOfFileKey(key) !== null) {
        rules.checkPart(key, propertyValue, given, warn)
        continue
      }
      const meant = fileKeys().find((name) => rules.isMisspelling(key.replace(/^zookeeper\./, ''), name))
      warn(`the unknown property ${JSON.stringify(key)} is ignored${meant === undefined ? '' : `; write ${meant}`}`)
    }
    return Object.fromEntries(lines)
  },
}

const diskOfCaller = implementing("'memory', 'files' or a Disk", 'makeDirectory')

const common: rules.Table<StorageOptions & Pick<TestServerOptions, 'properties' | 'network'>> = {
  properties,
  disk: {
    usual: 'memory',
    check: (value, warn) => (value === 'memory' || value === 'files' ? value : diskOfCaller.check(value, warn)),
  },
  directory: rules.text,
  network: implementing('a Network', 'listen', 'connect'),
}

const COMMON_ADVICE = {
  ...each('config settings', 'properties'),
  ...each('dataDir dataDirectory dir tempDirectory', 'directory'),
  storage: 'disk',
}

/** Hints for zoo.cfg keys passed as top-level options instead of in `properties`. */
function propertyAdvice(): Readonly<Record<string, string>> {
  return Object.fromEntries(fileKeys().map((key) => [key, `properties: { ${JSON.stringify(key)}: ... }`]))
}

export const START_SERVER: rules.Signature = {
  options: options<TestServerOptions>(
    {
      port: rules.byDefault(0, numeric(integer(0, 65_535))),
      ...common,
      logger: rules.logger,
      time: rule('an object { clock, timers }', (value) => 'clock' in Object(value) && 'timers' in Object(value)),
    },
    {
      instead: { ...propertyAdvice(), ...COMMON_ADVICE, clientPort: 'port', ...each('clock timers', 'time') },
    },
  ),
}

export const START_ENSEMBLE: rules.Signature = {
  voters: numeric(rules.number('a number such as 3')),
  options: options<TestEnsembleOptions>(
    {
      observers: rules.byDefault(0, numeric(integer(0))),
      ...common,
      logger: rule('a function from the id of a member to its logger', (value) => typeof value === 'function'),
    },
    {
      instead: {
        ...propertyAdvice(),
        ...COMMON_ADVICE,
        ...each('port clientPort', 'members use free ports: read ensemble.connectString'),
        time: 'only startServer takes it',
      },
    },
  ),
}

const member = implementing('a server such as ensemble.server(1)', 'whenReady', 'kill')
const members = list('an array of servers such as [ensemble.server(1)]', member)

export const PARTITION: rules.Signature = {
  groups: {
    check(value, warn) {
      const groups = list('groups', members).check(value, warn) as unknown[]
      if (groups.length < 2) warn('a partition needs at least two groups: partition([one], others)')
      return groups
    },
  },
}

const sessionId: rules.Rule = {
  check(value, warn) {
    if (typeof value === 'object') throw rules.mustBe('a bigint such as zk.sessionId', value)
    return rules.long.check(value, warn)
  },
}

/**
 * For parameterless methods. Warns of arguments that suggest a misunderstanding, and ignores others, which test hooks may pass.
 */
function without(advice: string, isMistake: (value: unknown) => boolean): rules.Signature {
  return {
    argument: rules.lenient(
      'the argument',
      rule(`left out; ${advice}`, (value) => !isMistake(value)),
    ),
  }
}

const isNumber = (value: unknown): boolean => typeof value === 'number'
const isMember = (value: unknown): boolean => 'connectString' in Object(value) && 'kill' in Object(value)
const namesMembers = (value: unknown): boolean => [value].flat().some((one) => isMember(one) || (isNumber(one) && one !== 0))
const isJobControl = (value: unknown): boolean => typeof value === 'string' && /^(?:SIG)?(?:STOP|TSTP|CONT)$/.test(value)

export const SERVER_METHODS: rules.Methods<TestServer> = {
  start: { rejects: { properties: optional(properties) } },
  stop: { rejects: {} },
  kill: { throws: without('use pause() and resume()', isJobControl) },
  restart: { rejects: { properties: optional(properties) } },
  pause: { throws: without('the pause lasts until resume()', isNumber) },
  resume: { throws: {} },
  whenReady: { rejects: {} },
  expireSession: { rejects: { sessionId } },
  describe: { throws: {} },
}

export const ENSEMBLE_METHODS: rules.Methods<TestEnsemble> = {
  server: { throws: { id: numeric(rules.number('a number from 1')) } },
  leader: { throws: { among: optional(members) } },
  followers: { throws: {} },
  observers: { throws: {} },
  whenReady: { rejects: { servers: optional(members) } },
  // `partition` is variadic and checks its own arguments.
  partition: null,
  heal: { throws: without('heal() restores all links; to keep some cut, call partition(...) afterwards', namesMembers) },
  expireSession: { rejects: { sessionId } },
  stop: { rejects: without('server(id).stop() stops one member', namesMembers) },
}
