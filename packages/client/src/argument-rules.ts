// The valid arguments of the client's methods.

import { PASSWORD_LENGTH } from '@tskeeper/protocol'
import { rules, shownText } from '@tskeeper/protocol/basics'
import {
  acl,
  cleanupOptions,
  data,
  deadlineMs,
  endlessOptions,
  operationOptions,
  orOff,
  path,
  retry,
  signal,
  version,
} from './argument-checks.ts'
import { CREATE_FLAGS } from './argument-values.ts'
import type * as Options from './options.ts'
import type { ConnectOptions } from './session/until-connected.ts'
import type { TlsOptions } from './transport/tls-options.ts'

// These types list method names instead of deriving them from the classes, because the classes import their rule tables from here. The
// compiler still reports a missing method where a class passes its table to `checkMethods`.
type Rejecting<Name extends string> = Readonly<
  Record<Name, { readonly rejects: rules.Signature; readonly isUnwrapped?: boolean }>
>
type Throwing<Name extends string, More = unknown> = Readonly<Record<Name, { readonly throws: rules.Signature } & More>>

const { callback, flag, duration, list, oneOf, optional, options, required, rule, secret, text } = rules

// ---- connecting

const pem = secret(rules.textOrBytes)
const pems = list('PEM text, its bytes, or an array of these', pem)

/** The rule for a TLS verification option. Verification is on by default, and only the value `false` turns it off. */
const verification: rules.Rule = {
  check(value, warn) {
    if (value === false || flag.check(value, warn) === true) return value !== false
    throw rules.mustBe('true or false', value)
  },
}

const tlsOptions = options<TlsOptions>({
  ca: {
    check: (value, warn) => (typeof value === 'string' || rules.isBytes(value) ? value : pems.check(value, warn)),
  },
  certificate: pem,
  key: pem,
  passphrase: secret(text),
  serverName: text,
  verifyCertificate: {
    check: (value, warn) => (typeof value === 'function' ? value : verification.check(value, warn)),
  },
  verifyHostName: verification,
  versionMin: text,
  ciphers: text,
})

/** `tls: true` means TLS with the platform's certificate authorities. */
const tls: rules.Rule = {
  check(value, warn) {
    const isOn = rules.parseBoolean(value)
    if (isOn === null) return tlsOptions.check(value, warn)
    return isOn ? {} : undefined
  },
}

// Catches swapped arguments. They would send an unknown scheme, for which the server closes the session.
const scheme = secret(
  rule('a name without a colon, such as "digest"', (value) => typeof value === 'string' && /^[^:]+$/.test(value)),
)
const credentials = secret(
  rule("a string such as 'user:password', or a Uint8Array", (value) => typeof value === 'string' || rules.isBytes(value)),
)
const AUTH_ENTRY = "{ scheme: 'digest', auth: 'user:password' }"

const sessionPassword: rules.Rule = {
  check(value) {
    const length: unknown = typeof value === 'object' ? Reflect.get(Object(value), 'length') : undefined
    if (length === PASSWORD_LENGTH) return value
    if (typeof length !== 'number') throw rules.mustBe('a Uint8Array such as zk.password', value)
    throw new rules.ValidationFailure(`has ${length} bytes and not ${PASSWORD_LENGTH}`)
  },
}

const positive = rules.number('a number that is more than 0 and at most 2147483647', Number.MIN_VALUE, 0x7fffffff)

const limitMs = duration(rules.number('a number of milliseconds above 0, or Infinity', Number.MIN_VALUE))
const defaultDeadline: rules.Rule = {
  check: (value, warn) => (value === Number.POSITIVE_INFINITY ? undefined : limitMs.check(value, warn)),
}

const NAME_LENGTH_MAX = 200
const clientName = rule(
  `a string of at most ${NAME_LENGTH_MAX} characters`,
  (value) => typeof value === 'string' && value.length <= NAME_LENGTH_MAX,
)

export const CLIENT_OPTION_RULES: rules.OptionRules<Options.ClientOptions> = {
  sessionTimeoutMs: duration(positive),
  auth: secret(
    orOff(
      list(
        `an array such as [${AUTH_ENTRY}]`,
        secret(
          options<Options.AuthCredentials>({ scheme: required(scheme), auth: required(credentials) }, { example: AUTH_ENTRY }),
        ),
      ),
    ),
  ),
  tls: secret(tls),
  retry,
  connectTimeoutMs: duration(positive),
  readOnly: flag,
  session: orOff(
    options<Options.SessionCredentials>(
      {
        id: required(rules.long),
        password: required(secret(sessionPassword)),
      },
      { example: '{ id: zk.sessionId, password: zk.password }' },
    ),
  ),
  sasl: secret(orOff(rules.implementing("a mechanism such as digestMd5('user', 'password')", 'start', 'step'))),
  maxPacketBytes: positive,
  maxReplyBytes: positive,
  requestTimeoutMs: defaultDeadline,
  recipeTimeoutMs: defaultDeadline,
  renewSession: flag,
  retryWrites: flag,
  // Only a label, so no value stops the client.
  name: rules.lenient('name', orOff(clientName)),
  logger: rules.logger,
  runtime: rule('a runtime such as nodeRuntime()', (value) =>
    ['clock', 'timers', 'random'].every((part) => part in Object(value)),
  ),
}

const ACL_OF_CREATE = 'pass { acl } to each create'
const CLIENT_HINTS = {
  'chroot namespace': 'put it into the connect string: "zk1:2181/app"',
  'acl defaultAcl aclProvider': ACL_OF_CREATE,
  'watcher defaultWatcher': "use zk.on('state', listener)",
}

const connectString = rule('a string such as "zk1:2181,zk2:2181/app"', (value) => typeof value === 'string')
const waiting: rules.OptionRules<ConnectOptions> = { signal, deadlineMs }

export const CONSTRUCTOR_RULES: rules.Signature = {
  connectString,
  options: options(CLIENT_OPTION_RULES, { hints: CLIENT_HINTS }),
}
export const CONNECT_RULES: rules.Signature = {
  connectString,
  options: options({ ...CLIENT_OPTION_RULES, ...waiting }, { hints: CLIENT_HINTS }),
}

// ---- operations

/** Stricter than other boolean options, because a mistyped value must not silently allow a stale read. */
const linearizable: rules.Rule = {
  check(value) {
    if (typeof value === 'boolean') return value
    throw new rules.ValidationFailure(`must be true or false and not the ${typeof value} ${shownText(String(value))}`)
  },
}

/** The rule for an operation's options. Writes accept `linearizable`, too, because they always are. */
function operation<T>(table: rules.OptionRules<Omit<T, keyof Options.ReadOptions>>, advice?: rules.OptionAdvice): rules.Rule {
  return options<unknown>({ ...table, ...operationOptions, linearizable }, advice)
}

const read = operation<Options.ReadOptions>({})
const watch = orOff(callback)
const WATCH_ADVICE = { example: '{ watch: (event) => ... }' }
const watchedRead = operation<Options.WatchOptions>({ watch }, WATCH_ADVICE)
const childrenRead = operation<Options.ChildrenOptions>(
  { watch, withPin: flag },
  { ...WATCH_ADVICE, hints: { recursive: 'this call lists one level: use observeTree' } },
)

const VERSION_ADVICE = { example: '{ version: 3 }' }
const versioned = operation<Options.VersionOptions>({ version }, VERSION_ADVICE)

/** A program may share its options with `create`, so `set` takes `acl`, and checks the node against it. */
const setOptions = operation<Options.VersionOptions & Pick<Options.CreateOptions, 'acl'>>({ version, acl }, VERSION_ADVICE)

const creating: rules.OptionRules<Options.TransactionCreateOptions> = {
  mode: oneOf(...Object.keys(CREATE_FLAGS)),
  acl,
  ttlMs: duration(),
}
const createTable = { ...creating, withParents: flag, protected: flag }
const STEP_ADVICE = { example: "{ mode: 'ephemeral', acl }", hints: { ephemeral: "write { mode: 'ephemeral' }" } }
const CREATE_ADVICE = { ...STEP_ADVICE, hints: { ...STEP_ADVICE.hints, recursive: 'write { withParents: true }' } }
const create = { path, data: optional(data), options: operation<Options.CreateOptions>(createTable, CREATE_ADVICE) }

// ---- transactions

const committing = operation<Options.OperationOptions>({}, { hints: { acl: ACL_OF_CREATE } })

type OpOfType<Type> = Extract<Options.TransactionOperation, { readonly type: Type }>

/** The rule for an array of objects in which the `type` field selects each object's rule. */
function byType(kinds: Readonly<Record<string, rules.Rule>>, example: string): rules.Rule {
  const types = oneOf(...Object.keys(kinds))
  return list(`an array such as [${example}]`, {
    check(value, warn) {
      if (typeof value !== 'object' || value === null || 'then' in value)
        throw rules.mustBe(`an object such as ${example}`, value)
      const type = rules.checkField('type', types, Reflect.get(value, 'type'), warn) as string
      return kinds[type]?.check(value, warn)
    },
  })
}

const part = { type: text, path: required(path) }

const transactionOps = byType(
  {
    create: options<OpOfType<'create'>>({ ...part, data, ...creating }, { hints: STEP_ADVICE.hints }),
    set: options<OpOfType<'set'>>({ ...part, data: required(data), version }),
    delete: options<OpOfType<'delete'>>({ ...part, version }),
    check: options<OpOfType<'check'>>({ ...part, version: required(version) }),
  },
  "{ type: 'set', path, data, version }",
)

const readOp = options<Options.ReadOperation>(part)
const readOps = byType({ get: readOp, children: readOp }, "{ type: 'get', path }")

const opVersion = options<{ readonly version?: number }>({ version }, VERSION_ADVICE)

/** `keep` stores the validation error of a step. `commit` later rejects with it. */
export function transactionBuilderRules<Builder>(
  keep: (builder: Builder, error: unknown) => unknown,
): Rejecting<'commit'> & Throwing<'create' | 'set' | 'delete' | 'check', { readonly to: typeof keep }> {
  return {
    create: { throws: { path, data: optional(data), options: options(creating, STEP_ADVICE) }, to: keep },
    set: { throws: { path, data, options: opVersion }, to: keep },
    delete: { throws: { path, options: opVersion }, to: keep },
    check: { throws: { path, version }, to: keep },
    commit: { isUnwrapped: true, rejects: { options: committing } },
  }
}

// ---- the methods

const ONE_NODE_HINTS = { recursive: 'use observeTree' }
const serverLines = list("an array such as ['server.4=zk4:2888:3888;2181']", text)

const reconfigOptions = operation<Options.ReconfigOptions>({
  joining: serverLines,
  leaving: list(
    'an array of ids such as [4]',
    rule('the id of a server', (id) => ['string', 'number', 'bigint'].includes(typeof id)),
  ),
  members: serverLines,
  fromVersion: rules.long,
})

const knownEvent = rule(
  "'state' or 'suspect'; listeners of 'state' get changes such as { state: 'expired' }",
  (name) => name === 'state' || name === 'suspect',
)

const eventName: rules.Rule = {
  check(name, warn) {
    if (name !== 'error') return knownEvent.check(name, warn)
    // Node's `events.on` adds an `error` listener to every emitter, and so do many programs.
    warn("there is no event 'error': failed calls reject their promises, and the event 'state' reports connection changes")
    return name
  },
}

type AsyncMethod =
  | 'connect'
  | 'create'
  | 'createWithStat'
  | 'get'
  | 'getOrNull'
  | 'exists'
  | 'set'
  | 'put'
  | 'delete'
  | 'children'
  | 'childrenWithStat'
  | 'sync'
  | 'getAcl'
  | 'isContainer'
  | 'getTtlMs'
  | 'setAcl'
  | 'multi'
  | 'multiRead'
  | 'addWatch'
  | 'removeWatches'
  | 'getEphemerals'
  | 'getAllChildrenNumber'
  | 'whoAmI'
  | 'getConfig'
  | 'reconfig'
  | 'addAuth'
  | 'close'
type SyncMethod =
  'at' | 'states' | 'on' | 'transaction' | 'watch' | 'observe' | 'observeChildren' | 'observeTree' | 'updateServers'

export const CLIENT_METHOD_RULES: Rejecting<AsyncMethod> & Throwing<SyncMethod> = {
  at: { throws: { path } },
  connect: { rejects: { options: options(waiting, { hints: { 'tls sasl auth': 'pass it to new ZooKeeper' } }) } },
  states: { throws: { signal: optional(signal) } },
  on: {
    throws: {
      name: eventName,
      listener: callback,
    },
  },
  // The fastest methods are unwrapped, and add the caller's frames themselves: see caller-stack.ts.
  create: { isUnwrapped: true, rejects: create },
  createWithStat: { isUnwrapped: true, rejects: create },
  get: { isUnwrapped: true, rejects: { path, options: watchedRead } },
  getOrNull: { isUnwrapped: true, rejects: { path, options: watchedRead } },
  exists: { isUnwrapped: true, rejects: { path, options: watchedRead } },
  set: { isUnwrapped: true, rejects: { path, data, options: setOptions } },
  put: {
    rejects: {
      path,
      data,
      options: operation<Options.CreateOptions>(createTable, {
        ...CREATE_ADVICE,
        hints: { ...CREATE_ADVICE.hints, version: 'put checks no version: use set(path, data, { version }), or create' },
      }),
    },
  },
  delete: {
    isUnwrapped: true,
    rejects: {
      path,
      options: operation<Options.DeleteOptions>({ version, recursive: flag, missingOk: flag }, VERSION_ADVICE),
    },
  },
  children: { isUnwrapped: true, rejects: { path, options: childrenRead } },
  childrenWithStat: { isUnwrapped: true, rejects: { path, options: childrenRead } },
  sync: { isUnwrapped: true, rejects: { path: optional(path), options: read } },
  getAcl: { isUnwrapped: true, rejects: { path, options: read } },
  isContainer: { isUnwrapped: true, rejects: { path, options: read } },
  getTtlMs: { isUnwrapped: true, rejects: { path, options: read } },
  setAcl: { isUnwrapped: true, rejects: { path, acl, options: versioned } },
  transaction: {
    throws: {
      operations: rule('left out: add steps to the result, or use multi(operations)', (value) => Object(value) !== value),
    },
  },
  multi: { isUnwrapped: true, rejects: { operations: transactionOps, options: committing } },
  multiRead: { rejects: { operations: readOps, options: read } },
  addWatch: {
    rejects: {
      path,
      mode: oneOf('persistent', 'persistent-recursive'),
      listener: callback,
      options: operation<Options.OperationOptions>({}, { hints: { recursive: "use the mode 'persistent-recursive'" } }),
    },
  },
  removeWatches: {
    rejects: {
      path,
      kind: optional(oneOf('data', 'children', 'persistent', 'persistent-recursive', 'any')),
      options: operation<Options.RemoveWatchesOptions>({ local: flag }),
    },
  },
  watch: { throws: { path, options: endlessOptions({ recursive: flag, signal }) } },
  observe: { throws: { path, options: endlessOptions<Options.ObserveOptions>({ signal, resume: flag }, ONE_NODE_HINTS) } },
  observeChildren: { throws: { path, options: endlessOptions<Options.IterationOptions>({ signal }, ONE_NODE_HINTS) } },
  observeTree: { throws: { path, options: endlessOptions<Options.IterationOptions>({ signal }) } },
  getEphemerals: { rejects: { prefix: optional(path), options: read } },
  getAllChildrenNumber: { isUnwrapped: true, rejects: { path, options: read } },
  whoAmI: { rejects: { options: read } },
  getConfig: { rejects: { options: watchedRead } },
  reconfig: { rejects: { options: { ...reconfigOptions, check: (value, warn) => reconfigOptions.check(value || 0, warn) } } },
  addAuth: { rejects: { scheme, auth: credentials } },
  updateServers: { throws: { connectString } },
  close: { isUnwrapped: true, rejects: { options: cleanupOptions } },
}
