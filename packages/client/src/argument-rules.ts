// The valid arguments of the client's methods, with hints for option names known from other clients.

import { PASSWORD_LENGTH } from '@tskeeper/protocol'
import { rules, shownText } from '@tskeeper/protocol/basics'
import {
  acl,
  cleanupOptions,
  data,
  deadlineMs,
  isTimeLimit,
  operationOptions,
  orOff,
  path,
  retry,
  signal,
  signalOnlyAdvice,
  version,
  waitAdvice,
} from './argument-checks.ts'
import { CREATE_FLAGS } from './operations/arguments.ts'
import type * as Options from './options.ts'
import { SESSION_TIMEOUT_MS_DEFAULT } from './session/session-settings.ts'
import type { ConnectOptions } from './session/until-connected.ts'
import type { TlsOptions } from './transport/tls-options.ts'

type Instead = NonNullable<rules.OptionAdvice['instead']>

// These types list method names instead of deriving them from the classes, because the classes import their rule tables from here. The
// compiler still reports a missing method where a class passes its table to `checkMethods`.
type Rejecting<Name extends string> = Readonly<
  Record<Name, { readonly rejects: rules.Signature; readonly isUnwrapped?: boolean }>
>
type Throwing<Name extends string, More = unknown> = Readonly<Record<Name, { readonly throws: rules.Signature } & More>>

const {
  withDefault,
  callback,
  sameAdviceFor,
  flag,
  duration,
  errorWhenSet,
  list,
  oneOf,
  optional,
  options,
  required,
  rule,
  secret,
  text,
  neverIgnored,
} = rules

/** Advice for a key that is an error if it asks for a watch or holds a listener, because the program would wait for its events. */
function errorForListener(right: string): Instead[string] {
  return (_, value, key) => {
    if (isListener(value)) throw rules.unknownKeyError(key, right)
    return null
  }
}

function isListener(value: unknown): boolean {
  return typeof value === 'function' || value === true
}

// ---- connecting

const pem = secret(rules.textOrBytes)
const pems = list('PEM text, its bytes, or an array of these', pem)

/** The rule for a TLS verification option. Verification is on by default, and only the value `false` turns it off. */
const verification: rules.Rule = {
  usual: true,
  check(value, warn) {
    if (value === false || flag.check(value, warn) === true) return value !== false
    throw rules.mustBe('true or false', value)
  },
}

const tlsOptions = options<TlsOptions>(
  {
    ca: neverIgnored({
      check: (value, warn) => (typeof value === 'string' || rules.isBytes(value) ? value : pems.check(value, warn)),
    }),
    certificate: neverIgnored(pem),
    key: neverIgnored(pem),
    passphrase: secret(text),
    serverName: neverIgnored(text),
    verifyCertificate: {
      usual: true,
      check: (value, warn) => (typeof value === 'function' ? value : verification.check(value, warn)),
    },
    verifyHostName: verification,
    versionMin: neverIgnored(withDefault('TLSv1.2', text)),
    ciphers: neverIgnored(text),
  },
  {
    instead: {
      ...sameAdviceFor('cert certFile pfx', 'certificate'),
      caFile: 'ca',
      keyFile: 'key',
      minVersion: 'versionMin',
      rejectUnauthorized: 'verifyCertificate',
      checkServerIdentity: ({ serverName }, check, key) => {
        if (check && !serverName) throw rules.unknownKeyError(key, 'write { serverName: ... }')
        return 'serverName'
      },
    },
    // Never ignore a non-object value: a string or bytes are probably meant as the CA certificate.
    claims: () => true,
  },
)

/** `tls: true` means TLS with the platform's certificate authorities. */
const tls: rules.Rule = {
  usual: false,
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
const defaultDeadline: rules.Rule = neverIgnored({
  usual: (value: unknown) => !isTimeLimit(value),
  check: (value, warn) => (value === Number.POSITIVE_INFINITY ? undefined : limitMs.check(value, warn)),
})

/** A flag that changes a call's result when it is on. A similar key whose value is no flag is a setting of the program. */
const decisiveFlag = neverIgnored(withDefault((value: unknown) => rules.parseBoolean(value) !== true, flag))

const NAME_LENGTH_MAX = 200
const clientName = rule(
  `a string of at most ${NAME_LENGTH_MAX} characters`,
  (value) => typeof value === 'string' && value.length <= NAME_LENGTH_MAX,
)

export const CLIENT_OPTION_RULES: rules.OptionRules<Options.ClientOptions> = {
  sessionTimeoutMs: neverIgnored(
    withDefault((value: unknown) => !isTimeLimit(value) || Number(value) === SESSION_TIMEOUT_MS_DEFAULT, duration(positive)),
  ),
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
  tls: neverIgnored(secret(tls), (value) => value === true || /^(?:ssl|tls|secure)$/i.test(String(value))),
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
  renewSession: decisiveFlag,
  retryWrites: neverIgnored(withDefault(true, flag)),
  // Only a label, so no value stops the client.
  name: rules.lenient('name', orOff(clientName)),
  logger: rules.logger,
  runtime: rule('a runtime such as nodeRuntime()', (value) =>
    ['clock', 'timers', 'random'].every((part) => part in Object(value)),
  ),
}

const login: Instead[string] = ({ auth, sasl, password, credentials: pair }) =>
  !auth && !sasl && (password || pair) ? `auth: [${AUTH_ENTRY}]` : null

const CLIENT_ADVICE: Instead = {
  ...sameAdviceFor('ssl useSsl useTls secure encrypted sslOptions tlsOptions', 'tls'),
  ...sameAdviceFor<Instead[string]>('ca cert certFile', (given) => ('tls' in given ? null : 'tls')),
  ...sameAdviceFor('user username credentials', login),
  ...sameAdviceFor('authData authInfo authorization', 'auth'),
  ...sameAdviceFor('retryPolicy maxRetries retries', 'retry'),
  ...sameAdviceFor('sessionId sessionPassword', 'session'),
  ...sameAdviceFor<Instead[string]>('defaultAcl aclProvider', (_, value, key) => {
    if (value && !rules.isDefaultValue(value, acl)) throw rules.unknownKeyError(key, 'pass { acl } to each create')
    return null
  }),
  ...sameAdviceFor('watcher defaultWatcher', errorForListener("use zk.on('state', listener)")),
  // A program's settings often have a `timeout` for something else, so this only warns.
  timeout: ({ sessionTimeoutMs }) =>
    sessionTimeoutMs === undefined ? 'write { sessionTimeoutMs: ... }, or pass { deadlineMs: ... } to connect' : null,
  connectionTimeoutMs: 'connectTimeoutMs',
  canBeReadOnly: 'readOnly',
  saslOptions: 'sasl',
  abortSignal: 'signal',
}

const connectString = rule('a string such as "zk1:2181,zk2:2181/app"', (value) => typeof value === 'string')
const waiting: rules.OptionRules<ConnectOptions> = { signal, deadlineMs }

/** The arguments of the constructor, or of the function `connect` if `isWaiting` is true. */
export function clientConstructorRules(servers: unknown, isWaiting: boolean): rules.Signature {
  const right = 'put it into the connect string: "zk1:2181/app"'
  const isMissing = (root: unknown): boolean => typeof root === 'string' && !hasChroot(String(servers), root)
  const chroot: Instead[string] = (_, root, key) => {
    if (isMissing(root)) throw rules.unknownKeyError(key, right)
    return null
  }
  // Programs often have a `namespace` of their own, which they put before their paths.
  const namespace: Instead[string] = (_, root) => (isMissing(root) ? right : null)
  return {
    connectString,
    options: options(isWaiting ? { ...CLIENT_OPTION_RULES, ...waiting } : CLIENT_OPTION_RULES, {
      instead: { ...CLIENT_ADVICE, ...sameAdviceFor('chroot chrootPath', chroot), namespace },
    }),
  }
}

/** Whether `root` is the real root, or a part of the connect string's chroot. */
function hasChroot(servers: string, root: string): boolean {
  const name = root.trim().replace(/^\/+|\/+$/g, '')
  return name === '' || `${servers.replace(/[\s,;]/g, '/')}/`.includes(`/${name}/`)
}

// ---- operations

const OPERATION_ADVICE: Instead = { ...waitAdvice, ...sameAdviceFor('retries maxRetries retryPolicy', 'retry') }
const NO_WATCH: Instead = sameAdviceFor(
  'watch watcher',
  errorForListener('this call sets no watch: use get, exists, children or addWatch'),
)

/** Stricter than other boolean options, because a mistyped value must not silently allow a stale read. */
const linearizable: rules.Rule = {
  check(value) {
    if (typeof value === 'boolean') return value
    throw new rules.ValidationFailure(`must be true or false and not the ${typeof value} ${shownText(String(value))}`)
  },
}
const reading: rules.OptionRules<Options.ReadOptions> = {
  ...operationOptions,
  linearizable: { ...decisiveFlag, ...linearizable },
}
const READ_ADVICE: Instead = { ...OPERATION_ADVICE, ...sameAdviceFor('sync consistent', 'linearizable') }

/**
 * The rule for an operation's options. It also accepts the options of reads: `linearizable` is harmless on a write, because
 * writes are always linearizable.
 */
function operation<T>(
  table: rules.OptionRules<Omit<T, keyof Options.OperationOptions>>,
  advice: rules.OptionAdvice = {},
): rules.Rule {
  return options<unknown>(
    { ...table, ...operationOptions, linearizable },
    { ...advice, instead: { ...OPERATION_ADVICE, ...advice.instead } },
  )
}

const plain = operation<Options.OperationOptions>({})
const read = options<Options.ReadOptions>(reading, {
  instead: { ...READ_ADVICE, ...NO_WATCH },
})

const watchListener = neverIgnored(
  withDefault((value: unknown) => !isListener(value), orOff(callback)),
  isListener,
)

function watchedReadWith(table: Readonly<Record<string, rules.Rule>>, instead: Instead): rules.Rule {
  const lasting: Instead[string] = (given, value, key) =>
    typeof given['watch'] === 'function' ? errorWhenSet('this watch fires once: use watch or observe')(given, value, key) : null
  return options<Options.WatchOptions>(
    { watch: watchListener, ...reading, ...table },
    {
      instead: { ...READ_ADVICE, watcher: 'watch', ...sameAdviceFor('persistent recursive', lasting), ...instead },
      example: '{ watch: (event) => ... }',
    },
  )
}

const watchedRead = watchedReadWith({}, {})
const childrenRead = watchedReadWith({ withPin: flag }, { recursive: errorWhenSet('this call lists one level: use observeTree') })

const VERSION_ADVICE = {
  instead: {
    ...sameAdviceFor('expectedVersion ifVersion withVersion dataVersion aclVersion aversion', 'version'),
    stat: (given, stat) => (given['version'] === undefined && 'version' in Object(stat) ? 'version: stat.version' : null),
  },
  example: '{ version: 3 }',
} satisfies rules.OptionAdvice

const versioned = operation<Options.VersionOptions>({ version }, VERSION_ADVICE)

/** A program may share its options with `create`, so `set` takes `acl`, and checks the node against it. */
const setOptions = operation<Options.VersionOptions & Pick<Options.CreateOptions, 'acl'>>(
  { version, acl: rules.lenient('acl', acl) },
  VERSION_ADVICE,
)

const MODES = Object.keys(CREATE_FLAGS)

const creating: rules.OptionRules<Options.TransactionCreateOptions> = {
  // Other clients take the mode as a word, as flags, or as `true` for ephemeral.
  mode: neverIgnored(
    withDefault('persistent', oneOf(...MODES)),
    (value) =>
      Object(value) !== value && (Number(String(value)) > 0 || /true|ephemeral|sequen|container|ttl/i.test(String(value))),
  ),
  acl,
  ttlMs: neverIgnored(withDefault(0, duration())),
}

/**
 * Suggests `mode` for a mistaken option such as `ephemeral: true`. Gives no advice if `mode` already includes `word`, or if the value does
 * not mean true, as in `container: 'web'`.
 */
function modeWith(word: string, advice: string): Instead[string] {
  return ({ mode }, value) => (rules.parseBoolean(value) === true && !String(mode).includes(word) ? advice : null)
}

const CREATE_ADVICE = {
  instead: {
    ...sameAdviceFor('ephemeral temporary transient', modeWith('ephemeral', "mode: 'ephemeral'")),
    ...sameAdviceFor<Instead[string]>('persistent durable', (given, value, key) =>
      given['mode'] === undefined ? rules.errorWhenOff("write { mode: 'ephemeral' }")(given, value, key) : null,
    ),
    container: modeWith('container', "mode: 'container'"),
    ...sameAdviceFor('sequential sequence', modeWith('sequential', "mode: 'persistent-sequential' or 'ephemeral-sequential'")),
    ...sameAdviceFor('createMode withMode', 'mode'),
    flags: (_, flags) => (Number(flags) > 0 || /ephemeral|sequen/i.test(String(flags)) ? 'mode' : null),
    type: ({ type }) => (/ephemeral|sequential|container/i.test(String(type)) ? 'mode' : null),
    ...sameAdviceFor('withAcl permissions perms', 'acl'),
    timeToLive: 'ttlMs',
    withProtection: 'protected',
    ...sameAdviceFor('recursive makePath parents createParents creatingParentsIfNeeded mkdirp', 'withParents'),
  },
  example: "{ mode: 'ephemeral', acl }",
} satisfies rules.OptionAdvice

const createTable: rules.OptionRules<Omit<Options.CreateOptions, keyof Options.OperationOptions>> = {
  ...creating,
  withParents: flag,
  protected: decisiveFlag,
}
/** Advice for a version in the options of `put`, which would create a missing node whatever the version. */
const unconditional = (_: unknown, value: unknown, key: string): null => {
  if (value === null || rules.isDefaultValue(value, version)) return null
  throw rules.unknownKeyError(key, 'put checks no version: use set(path, data, { version }), or create')
}

const create = { path, data: optional(data), options: operation<Options.CreateOptions>(createTable, CREATE_ADVICE) }

// ---- transactions

const MULTI_OP_ADVICE: rules.OptionAdvice = {
  ...CREATE_ADVICE,
  instead: {
    ...CREATE_ADVICE.instead,
    ...sameAdviceFor('protected withProtection', errorWhenSet('a transaction does not support protected creates: use create')),
  },
}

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
    create: options<OpOfType<'create'>>(
      { ...part, data: neverIgnored(data), ...creating },
      { ...MULTI_OP_ADVICE, instead: { ...MULTI_OP_ADVICE.instead, value: 'data' } },
    ),
    set: options<OpOfType<'set'>>({ ...part, data: required(data), version }, VERSION_ADVICE),
    delete: options<OpOfType<'delete'>>({ ...part, version }, VERSION_ADVICE),
    check: options<OpOfType<'check'>>({ ...part, version: required(version) }),
  },
  "{ type: 'set', path, data, version }",
)

const readOp = options<Options.ReadOperation>(part, { instead: NO_WATCH })
const readOps = byType({ get: readOp, children: readOp }, "{ type: 'get', path }")

const opVersion = options<{ readonly version?: number }>({ version }, VERSION_ADVICE)

/** `keep` stores the validation error of a step. `commit` later rejects with it. */
export function transactionBuilderRules<Builder>(
  keep: (builder: Builder, error: unknown) => unknown,
): Rejecting<'commit'> & Throwing<'create' | 'set' | 'delete' | 'check', { readonly to: typeof keep }> {
  return {
    create: { throws: { path, data: optional(data), options: options(creating, MULTI_OP_ADVICE) }, to: keep },
    set: { throws: { path, data, options: opVersion }, to: keep },
    delete: { throws: { path, options: opVersion }, to: keep },
    check: { throws: { path, version }, to: keep },
    commit: { isUnwrapped: true, rejects: { options: plain } },
  }
}

// ---- the methods

const ITERATION_ADVICE: Instead = {
  ...signalOnlyAdvice,
  ...sameAdviceFor('watch watcher listener', errorForListener('use for await on the result')),
  linearizable: errorWhenSet('only single reads, such as get, can be linearizable'),
}
const iteration = { instead: { ...ITERATION_ADVICE, recursive: errorWhenSet('use observeTree') } }
const serverLines = list("an array such as ['server.4=zk4:2888:3888;2181']", text)

const reconfigOptions = operation<Options.ReconfigOptions>(
  {
    joining: neverIgnored(serverLines),
    leaving: neverIgnored(
      list(
        'an array of ids such as [4]',
        rule('the id of a server', (id) => ['string', 'number', 'bigint'].includes(typeof id)),
      ),
    ),
    members: neverIgnored(serverLines),
    fromVersion: neverIgnored(withDefault(-1n, rules.long), () => true),
  },
  {
    instead: {
      ...sameAdviceFor('version fromConfig configVersion', 'fromVersion'),
      ...sameAdviceFor('add joiningServers', 'joining'),
      ...sameAdviceFor('remove leavingServers', 'leaving'),
      newMembers: 'members',
    },
  },
)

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
  | 'at'
  | 'states'
  | 'on'
  | 'transaction'
  | 'watch'
  | 'observe'
  | 'observeChildren'
  | 'observeTree'
  | 'updateServers'

export const CLIENT_METHOD_RULES: Rejecting<AsyncMethod> & Throwing<SyncMethod> = {
  at: { throws: { path } },
  connect: {
    rejects: {
      // Accept `tls`, `sasl` and `auth` here: `connect` itself reports them as misplaced, unless the constructor also got them.
      options: options<ConnectOptions & Pick<Options.ClientOptions, 'tls' | 'sasl' | 'auth'>>(
        { ...waiting, tls: CLIENT_OPTION_RULES.tls, sasl: CLIENT_OPTION_RULES.sasl, auth: CLIENT_OPTION_RULES.auth },
        {
          instead: { abortSignal: 'signal', timeout: 'write { deadlineMs: ... }', ssl: 'tls' },
          example: '{ deadlineMs, signal }',
        },
      ),
    },
  },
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
        instead: {
          ...CREATE_ADVICE.instead,
          ...sameAdviceFor('version expectedVersion ifVersion withVersion dataVersion', unconditional),
          stat: (given, stat, key) => unconditional(given, Object(stat).version ?? null, key),
          overwrite: rules.errorWhenOff('use create'),
        },
        claims: (value) => version.claims?.(value) === true,
      }),
    },
  },
  delete: {
    isUnwrapped: true,
    rejects: {
      path,
      options: operation<Options.DeleteOptions>(
        { version, recursive: flag, missingOk: flag },
        {
          ...VERSION_ADVICE,
          instead: {
            ...VERSION_ADVICE.instead,
            deletingChildrenIfNeeded: 'recursive',
            ...sameAdviceFor('force quietly', 'missingOk'),
          },
        },
      ),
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
  multi: { isUnwrapped: true, rejects: { operations: transactionOps, options: plain } },
  multiRead: { rejects: { operations: readOps, options: read } },
  addWatch: {
    rejects: {
      path,
      mode: oneOf('persistent', 'persistent-recursive'),
      listener: callback,
      // `addWatch` itself refuses `recursive`, unless the mode says the same.
      options: operation<{ readonly recursive?: boolean }>({ recursive: flag }),
    },
  },
  removeWatches: {
    rejects: {
      path,
      kind: optional(oneOf('data', 'children', 'persistent', 'persistent-recursive', 'any')),
      options: operation<Options.RemoveWatchesOptions>({ local: flag }),
    },
  },
  watch: {
    throws: {
      path,
      options: options<Options.IterationOptions & { readonly recursive?: boolean }>(
        { recursive: decisiveFlag, signal },
        { instead: { ...ITERATION_ADVICE, mode: ({ mode }) => (/recursive/i.test(String(mode)) ? 'recursive: true' : null) } },
      ),
    },
  },
  observe: {
    throws: {
      path,
      options: options<Options.ObserveOptions>({ signal, resume: neverIgnored(withDefault(true, flag)) }, iteration),
    },
  },
  observeChildren: { throws: { path, options: options<Options.IterationOptions>({ signal }, iteration) } },
  observeTree: { throws: { path, options: options<Options.IterationOptions>({ signal }, { instead: ITERATION_ADVICE }) } },
  getEphemerals: { rejects: { prefix: optional(path), options: read } },
  getAllChildrenNumber: { isUnwrapped: true, rejects: { path, options: read } },
  whoAmI: { rejects: { options: read } },
  getConfig: { rejects: { options: watchedRead } },
  reconfig: { rejects: { options: { ...reconfigOptions, check: (value, warn) => reconfigOptions.check(value ?? 0, warn) } } },
  addAuth: { rejects: { scheme, auth: neverIgnored(credentials, (value) => !rules.isOptionsObject(value)) } },
  updateServers: { throws: { connectString } },
  close: { isUnwrapped: true, rejects: { options: cleanupOptions } },
}
