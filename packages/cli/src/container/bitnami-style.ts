// The variables of Bitnami's image.

import { CommandError } from '../command/command-error.ts'
import type { ContainerEnvVariables, EnvToConfigMapping } from './env-variables.ts'
import type { ContainerSetup, ImageStyle } from './image-style.ts'
import { splitAtWhitespace } from './official-style.ts'

const DATA_DIR = '/bitnami/zookeeper/data'

const ROWS: readonly EnvToConfigMapping[] = [
  ['ZOO_PORT_NUMBER', 'clientPort', '2181'],
  ['ZOO_TICK_TIME', 'tickTime', '2000'],
  ['ZOO_INIT_LIMIT', 'initLimit', '10'],
  ['ZOO_SYNC_LIMIT', 'syncLimit', '5'],
  ['ZOO_MAX_CNXNS', 'maxCnxns'],
  ['ZOO_MAX_SESSION_TIMEOUT', 'maxSessionTimeout', '40000'],
  ['ZOO_PRE_ALLOC_SIZE', 'preAllocSize'],
  ['ZOO_SNAPCOUNT', 'snapCount'],
  ['ZOO_AUTOPURGE_INTERVAL', 'autopurge.purgeInterval'],
  ['ZOO_AUTOPURGE_RETAIN_COUNT', 'autopurge.snapRetainCount'],
  ['ZOO_4LW_COMMANDS_WHITELIST', '4lw.commands.whitelist', 'srvr, mntr'],
  ['ZOO_ADMIN_SERVER_ADDRESS', 'admin.serverAddress'],
  ['ZOO_ADMIN_SERVER_PORT_NUMBER', 'admin.serverPort'],
  ['ZOO_PEER_TYPE', 'peerType'],
]

/** Maps variables whose value is `yes` or `no` to zoo.cfg keys whose value is `true` or `false`. */
const SWITCHES: readonly EnvToConfigMapping[] = [
  ['ZOO_RECONFIG_ENABLED', 'reconfigEnabled'],
  ['ZOO_LISTEN_ALLIPS_ENABLED', 'quorumListenOnAllIPs'],
  ['ZOO_ENABLE_ADMIN_SERVER', 'admin.enableServer'],
]

/**
 * Variables of the form NAME_FILE, which give the path of a file that contains the value of NAME. Bitnami's image does not
 * support this form for ZOO_CFG_*.
 */
export const FILE_ENV_VARIABLE_PATTERN: RegExp =
  /^(?!ZOO_(CFG_|CONF_FILE|LOG_FILE|PID_FILE|TLS_\w+STORE_FILE$))(ZOO_\w+|JVMFLAGS|ALLOW_(ANONYMOUS_LOGIN|EMPTY_PASSWORD))_FILE$/

const STYLE_VARIABLES = [
  'SERVER_(ID|USERS|PASSWORDS)|CLIENT_(USER|PASSWORD)|(ENABLE|TLS|QUORUM|ADMIN_SERVER)_\\w+|CFG_(?!EXTRA$)\\w+|\\w*PORT_NUMBER',
  'MAX_(CNXNS|SESSION_TIMEOUT)|PRE_ALLOC_SIZE|SNAPCOUNT|AUTOPURGE_(INTERVAL|RETAIN_COUNT)|PEER_TYPE|HEAP_SIZE',
  '(RECONFIG|LISTEN_ALLIPS)_ENABLED|SERVERS_FILE',
].join('|')

export const bitnamiImageStyle: ImageStyle = {
  name: 'bitnami',
  signs: new RegExp(`^ZOO_(${STYLE_VARIABLES})(_FILE)?$`),
  protections: /^ZOO_(ENABLE_(QUORUM_)?AUTH|TLS_(CLIENT|QUORUM)_ENABLE|ADMIN_SERVER_ADDRESS|CFG_(?!EXTRA$)\w+)(_FILE)?$/,
  volume: {
    dataDir: DATA_DIR,
    dataLogDir: DATA_DIR,
    mountPoints: /^\/bitnami(\/zookeeper(\/data)?)?$/,
  },
  configure(variables, setup) {
    const { settings } = setup
    variables.apply(ROWS, settings)
    for (const [name, key] of SWITCHES) if (variables.peek(name) !== null) settings.set(key, String(variables.isYes(name)))
    setup.id = variables.id('ZOO_SERVER_ID') ?? variables.id('ZOO_MY_ID')
    addServers(variables, setup)
    if (variables.isYes('ZOO_ENABLE_PROMETHEUS_METRICS')) {
      settings.set('metricsProvider.className', 'org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider')
      variables.apply([['ZOO_PROMETHEUS_METRICS_PORT_NUMBER', 'metricsProvider.httpPort']], settings)
    }
    if (variables.isYes('ZOO_TLS_CLIENT_ENABLE')) {
      const rows: EnvToConfigMapping[] = [
        ['ZOO_TLS_PORT_NUMBER', 'secureClientPort', '3181'],
        ['ZOO_TLS_CLIENT_AUTH', 'ssl.clientAuth'],
      ]
      variables.apply([...rows, ...storeRows('ZOO_TLS_CLIENT', 'ssl', variables)], settings)
    }
    if (variables.isYes('ZOO_TLS_QUORUM_ENABLE')) {
      settings.set('sslQuorum', 'true')
      const rows = storeRows('ZOO_TLS_QUORUM', 'ssl.quorum', variables)
      variables.apply([['ZOO_TLS_QUORUM_CLIENT_AUTH', 'ssl.quorum.clientAuth'], ...rows], settings)
    }
    addClientLogins(variables, setup)
    addQuorumLogins(variables, setup)
    if (setup.logins.length > 0 && variables.isYes('ZOO_FIPS_MODE'))
      throw new CommandError('ZOO_FIPS_MODE=yes forbids the logins of ZOO_ENABLE_AUTH and ZOO_ENABLE_QUORUM_AUTH, which use MD5.')
    // Underscores in the variable's name become dots in the key, except in `security.auth_to_local`.
    const keyOf = (name: string): string =>
      name.slice('ZOO_CFG_'.length).replaceAll('_', '.').replace('auth.to.local', 'auth_to_local')
    variables.apply(
      variables.names(/^ZOO_CFG_(?!EXTRA$)\w+$/).map((name) => [name, keyOf(name)]),
      settings,
    )
    closeAdminServer(variables, setup)
  },
}

/**
 * Disables the admin server by default, or binds it to loopback if it is enabled, as Bitnami's image does. The defaults go into `lines`,
 * not `settings`, so that a user's own zoo.cfg is not required to have them.
 */
function closeAdminServer(variables: ContainerEnvVariables, { settings, lines, notes }: ContainerSetup): void {
  if (variables.peek('ZOO_ADMINSERVER_ENABLED') !== null) return
  if (!settings.has('admin.enableServer')) lines.push('admin.enableServer=false')
  else if (settings.get('admin.enableServer') === 'true' && !settings.has('admin.serverAddress')) {
    lines.push('admin.serverAddress=127.0.0.1')
    notes.push('The admin server listens on 127.0.0.1 by default. For other hosts, set ZOO_ADMIN_SERVER_ADDRESS=0.0.0.0.')
  }
}

/** Splits a list at commas, semicolons and whitespace. */
function listOf(name: string, variables: ContainerEnvVariables): string[] {
  return variables.text(name)?.match(/[^,;\s]+/g) ?? []
}

function addServers(variables: ContainerEnvVariables, { settings, lines }: ContainerSetup): void {
  const text = variables.text('ZOO_SERVERS')
  if (text?.includes('=')) {
    lines.push(...splitAtWhitespace(text))
    return
  }
  const items = listOf('ZOO_SERVERS', variables)
  const hasIds = items.some((item) => /::\d+$/.test(item))
  const servers = new Map<string, string>()
  for (const [index, item] of items.entries()) {
    const [, address, id] = /^(.+:\d+:\d+(?::observer|:participant)?)(?:::(\d+))?$/.exec(item) ?? []
    const key = `server.${Number(id ?? index + 1)}`
    if (address === undefined || hasIds !== (id !== undefined) || servers.has(key))
      throw new CommandError(
        `ZOO_SERVERS has ${JSON.stringify(item)}: write all servers as host:2888:3888, or all as host:2888:3888::ID with different ids, or all as server.ID=host:2888:3888;2181.`,
      )
    servers.set(key, `${address};${settings.get('clientPort')}`)
  }
  // Ignore a list of one server, which must run standalone. Bitnami's Helm chart sets ZOO_SERVERS even then.
  if (servers.size > 1) for (const [key, value] of servers) settings.set(key, value)
}

/** Without a trust store the server would trust every public authority, so both stores are required. */
function storeRows(prefix: string, keyPrefix: string, variables: ContainerEnvVariables): EnvToConfigMapping[] {
  return ['keyStore', 'trustStore'].flatMap((store): EnvToConfigMapping[] => {
    const name = `${prefix}_${store.toUpperCase()}`
    const key = `${keyPrefix}.${store}`
    if (variables.peek(`${name}_FILE`) === null) throw new CommandError(`${prefix}_ENABLE needs ${name}_FILE, which is not set.`)
    return [
      [`${name}_FILE`, `${key}.location`],
      [`${name}_PASSWORD`, `${key}.password`],
      [`${name}_TYPE`, `${key}.type`],
    ]
  })
}

/**
 * Configures client logins and requires every client to log in. Bitnami's image instead sets an ACL on the root, but only when
 * server 1 has a new disk. A required login also protects a tree without that ACL, from the first request on.
 */
function addClientLogins(variables: ContainerEnvVariables, { settings, logins, notes }: ContainerSetup): void {
  const refusing = ['ALLOW_ANONYMOUS_LOGIN', 'ALLOW_EMPTY_PASSWORD'].filter((name) => !variables.isYes(name, true))
  if (!variables.isYes('ZOO_ENABLE_AUTH')) {
    if (refusing.length === 0) return
    throw new CommandError(`${refusing[0]}=no needs ZOO_ENABLE_AUTH=yes, with ZOO_SERVER_USERS and ZOO_SERVER_PASSWORDS.`)
  }
  if (!hasOwnLoginFile(variables)) {
    logins.push(usersSection('Server', 'ZOO_SERVER', variables))
    if (variables.peek('ZOO_CLIENT_USER') !== null) logins.push(loginSection('Client', 'ZOO_CLIENT', variables))
  }
  settings.set('authProvider.1', 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider')
  if (variables.peek('ZOO_CFG_sessionRequireClientSASLAuth') !== null) return
  settings.set('sessionRequireClientSASLAuth', 'true')
  notes.push(
    'ZOO_ENABLE_AUTH: every client must log in with SASL. To also admit clients without a login, subject to ACLs, set ZOO_CFG_sessionRequireClientSASLAuth=false.',
  )
}

function addQuorumLogins(variables: ContainerEnvVariables, { settings, logins }: ContainerSetup): void {
  if (!variables.isYes('ZOO_ENABLE_QUORUM_AUTH')) return
  if (!hasOwnLoginFile(variables)) {
    logins.push(usersSection('QuorumServer', 'ZOO_QUORUM_SERVER', variables))
    logins.push(loginSection('QuorumLearner', 'ZOO_QUORUM_LEARNER', variables))
  }
  for (const key of ['enableSasl', 'learnerRequireSasl', 'serverRequireSasl']) settings.set(`quorum.auth.${key}`, 'true')
}

/** Whether the variables name a login file, for example for Kerberos, and no users for a generated one. */
function hasOwnLoginFile(variables: ContainerEnvVariables): boolean {
  if (['ZOO_SERVER_USERS', 'ZOO_QUORUM_SERVER_USERS'].some((name) => variables.peek(name) !== null)) return false
  const flags = ['JVMFLAGS', 'SERVER_JVMFLAGS'].map((name) => variables.peek(name) ?? '').join(' ')
  return (
    flags.includes('-Djava.security.auth.login.config=') || variables.peek('ZOO_CFG_java_security_auth_login_config') !== null
  )
}

function usersSection(section: string, prefix: string, variables: ContainerEnvVariables): string {
  const users = listOf(`${prefix}_USERS`, variables)
  const passwords = listOf(`${prefix}_PASSWORDS`, variables)
  if (users.length === 0 || users.length !== passwords.length)
    throw new CommandError(
      `${prefix}_USERS has ${users.length} items and ${prefix}_PASSWORDS has ${passwords.length}: give at least one user, and one password for each. Separate the items with commas, semicolons or spaces.`,
    )
  if (users.some((user) => /[{}="]/.test(user))) throw new CommandError(`${prefix}_USERS: a name cannot contain any of { } = "`)
  return formatSection(
    section,
    users.map((user, index) => [`user_${user}`, passwords[index] ?? '']),
  )
}

function loginSection(section: string, prefix: string, variables: ContainerEnvVariables): string {
  const user = variables.line(`${prefix}_USER`)
  const password = variables.line(`${prefix}_PASSWORD`)
  if (user === null || password === null) throw new CommandError(`Set both ${prefix}_USER and ${prefix}_PASSWORD.`)
  return formatSection(section, [
    ['username', user],
    ['password', password],
  ])
}

function formatSection(section: string, options: readonly (readonly [string, string])[]): string {
  const lines = options.map(([name, value]) => `\n  ${name}="${value.replace(/["\\]/g, '\\$&')}"`)
  return `${section} {\n  org.apache.zookeeper.server.auth.DigestLoginModule required${lines.join('')};\n};`
}
