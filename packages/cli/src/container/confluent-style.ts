// The variables of Confluent's image.

import { CommandError } from '../command/command-error.ts'
import type { ContainerEnvVariables, EnvToConfigMapping } from './env-variables.ts'
import type { ImageStyle } from './image-style.ts'

/** Each of these keys is set by a variable such as ZOOKEEPER_TICK_TIME: the key in upper case, with `_` between words. */
const KEYS = [
  'clientPort clientPortAddress secureClientPort client.portUnification maxClientCnxns globalOutstandingLimit',
  'tickTime initLimit syncLimit minSessionTimeout maxSessionTimeout cnxTimeout electionAlg leaderServes log.format',
  'preAllocSize snapCount forceSync syncEnabled autopurge.snapRetainCount autopurge.purgeInterval 4lw.commands.whitelist',
  'admin.enableServer admin.serverAddress admin.serverPort admin.idleTimeout admin.commandURL serverCnxnFactory',
  'skipACL sslQuorum ssl.authProvider authProvider.x509 authProvider.sasl X509AuthenticationProvider.superUser',
].flatMap((line) => line.split(' '))

/** These keys exist with the prefix `ssl.` for clients, and `ssl.quorum.` for peers. */
const TLS_KEYS = ['clientAuth', 'enabledProtocols', 'hostnameVerification', 'crl', 'ocsp', 'handshakeDetectionTimeoutMillis']

const ROWS: readonly EnvToConfigMapping[] = [
  ...KEYS.map(rowOf),
  ['ZOOKEEPER_FSYNC_WARNING_THRESHOLDMS', 'fsync.warningthresholdms'],
  ['ZOOKEEPER_JUTE_MAX_BUFFER', 'jute.maxbuffer'],
  ['ZOOKEEPER_QUORUM_LISTEN_ON_ALL_IPS', 'quorumListenOnAllIPs'],
  ...['ssl', 'ssl.quorum'].flatMap((prefix): EnvToConfigMapping[] => {
    const [name] = rowOf(prefix)
    const stores = ['keyStore', 'trustStore'].flatMap((store) =>
      ['location', 'password', 'type'].map((part) => `${store}.${part}`),
    )
    return [
      ...TLS_KEYS.map((key) => rowOf(`${prefix}.${key}`)),
      ...stores.map((key): EnvToConfigMapping => [`${name}_${key.replace('.', '_').toUpperCase()}`, `${prefix}.${key}`]),
      [`${name}_CIPHER_SUITES`, `${prefix}.ciphersuites`],
      // Confluent's image has this misspelling.
      [`${name}_OCPS`, `${prefix}.ocsp`],
    ]
  }),
]

/** Semicolon-separated lists, whose items become keys numbered from 1. */
const LISTS: readonly EnvToConfigMapping[] = [
  ['ZOOKEEPER_SERVERS', 'server'],
  ['ZOOKEEPER_GROUPS', 'group'],
  ['ZOOKEEPER_WEIGHTS', 'weight'],
]

function rowOf(key: string): EnvToConfigMapping {
  return [`ZOOKEEPER_${key.replace(/\.|(?<=[a-z\d])(?=[A-Z])/g, '_').toUpperCase()}`, key]
}

const STYLE_VARIABLES = [...ROWS, ...LISTS].map(([name]) => name).join('|')

/** Whether ZOOKEEPER_SERVERS lists members. Applications also use that name for a client's connect string. */
export function hasConfluentMemberList(variables: ContainerEnvVariables): boolean {
  const list = variables.peek('ZOOKEEPER_SERVERS') ?? ''
  return /:\d+:\d+\D.*:\d+:\d/s.test(list) || (variables.peek('ZOOKEEPER_SERVER_ID') !== null && /;.*:/s.test(list))
}

/** Whether KAFKA_OPTS is the only Confluent variable and names a missing JAAS file, and so is meant for another container. */
export function isKafkaOptsForOtherContainer(variables: ContainerEnvVariables): boolean {
  const flags = variables.peek('KAFKA_OPTS') ?? ''
  // If the flags make ZooKeeper require authentication, KAFKA_OPTS is meant for this server.
  if (/-D(quorum\.auth\.\w+Sasl=true|zookeeper\.requireClientAuthScheme=)/.test(flags)) return false
  const path = /-Djava\.security\.auth\.login\.config==?["']?(?:file:)?([^\s"']+)/.exec(flags)?.[1]
  return path !== undefined && variables.names(confluentImageStyle.signs).length === 1 && variables.isMissingFile(path)
}

export const confluentImageStyle: ImageStyle = {
  name: 'confluent',
  signs: new RegExp(`^(${STYLE_VARIABLES}|ZOOKEEPER_(SERVER_ID|SSL_\\w+_CLASS)|KAFKA_OPTS)$`),
  protections: /^ZOOKEEPER_(SECURE_CLIENT_PORT|SSL_\w+|AUTH_PROVIDER_(SASL|X509)|(CLIENT_PORT|ADMIN_SERVER)_ADDRESS)$/,
  volume: {
    dataDir: '/var/lib/zookeeper/data',
    dataLogDir: '/var/lib/zookeeper/log',
    mountPoints: /^\/var\/lib\/zookeeper(\/data)?$/,
  },
  configure(variables, setup) {
    const { settings, exported } = setup
    const [supplier] = variables.names(/^ZOOKEEPER_SSL_(QUORUM_)?CONTEXT_SUPPLIER_CLASS$/)
    if (supplier !== undefined)
      throw new CommandError(`${supplier} names a Java class, which this server cannot load. Use a key store and a trust store.`)
    variables.apply(ROWS, settings)
    if (!settings.has('clientPort') && !settings.has('secureClientPort')) settings.set('clientPort', '2181')
    if (!settings.has('initLimit')) settings.set('initLimit', '10')
    if (!settings.has('syncLimit')) settings.set('syncLimit', '5')
    setup.id = variables.id('ZOOKEEPER_SERVER_ID')
    setup.isIdReplaced = setup.id !== null
    const isOnlyMember = setup.id !== null && /^[^=]+:\d+:\d/.test(variables.peek('ZOOKEEPER_SERVERS') ?? '')
    for (const [name, key] of isOnlyMember || hasConfluentMemberList(variables) ? LISTS : []) {
      const items =
        variables
          .text(name)
          ?.replace(/[;\s]+$/, '')
          .split(';') ?? []
      for (const [index, item] of items.map((text) => text.trim()).entries()) {
        if (/[\s,]|^$/.test(item)) throw new CommandError(`${name} has ${JSON.stringify(item)}: put one ; between two items.`)
        settings.set(`${key}.${index + 1}`, item)
      }
    }
    setup.id ??= variables.id('ZOO_MY_ID') ?? variables.id('SERVER_ID')
    if (setup.id === null && settings.has('server.1'))
      throw new CommandError(
        'ZOOKEEPER_SERVERS needs ZOOKEEPER_SERVER_ID: the position of this server in the list, from 1. To ignore the list, set TSKEEPER_IMAGE_STYLE=official.',
      )
    // These variables hold system properties, such as the JAAS file and the allowed four-letter words.
    const flags = ['EXTRA_ARGS', 'KAFKA_OPTS'].flatMap((name) => variables.text(name) ?? [])
    if (flags.length > 0) exported.set('SERVER_JVMFLAGS', [...flags, variables.peek('SERVER_JVMFLAGS') ?? ''].join(' ').trim())
    const level = variables.line('ZOOKEEPER_LOG4J_ROOT_LOGLEVEL')
    if (level !== null) exported.set('ZOO_LOG_LEVEL', level)
  },
}
