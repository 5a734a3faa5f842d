import { type ConfigEntry, type ConfigSection, noEffectSettings, type SettingOptions, setting } from '../config-entry.ts'

const off = { property: true, default: 'false' } as const

/** Access control, TLS, and the admin and monitoring interfaces. */
export const accessSettings: ConfigSection = {
  title: 'Access, TLS, admin, metrics, audit',
  entries: [
    setting(
      '4lw.commands.whitelist',
      'text',
      'Comma-separated list of the four-letter words that the server answers; `*` allows all. It always answers `srvr`.',
      { property: true, default: 'srvr', access: 'grants' },
    ),
    setting('skipACL', 'yes-no', '`yes` lets every client do everything.', {
      property: true,
      default: 'no',
      protects: ['no'],
      access: 'grants',
    }),
    setting(
      'acl.inherit',
      'text',
      "Comma-separated paths, such as `/app,/kafka`, or `/` for every top-level node except `/zookeeper`. Below them, a node that is created with the open ACL [gets its parent's ACL](security.md#protect-a-subtree-with-inherited-acls). Set it on all members. This setting is specific to tskeeper.",
      { property: true, defaultNote: 'no node inherits', protects: 'restriction', access: 'decides' },
    ),
    setting('enableEagerACLCheck', 'boolean', 'Check ACLs before a learner forwards a request to the leader.', {
      ...off,
      status: 'no effect',
      note: 'The leader checks them, with the same outcome for the client.',
    }),
    setting('DigestAuthenticationProvider.enabled', 'boolean', 'Allow the scheme `digest`.', {
      property: true,
      default: 'true',
      protects: ['false'],
      access: 'decides',
    }),
    setting(
      'DigestAuthenticationProvider.superDigest',
      'text',
      'Credentials of the superuser, who may do everything: what `tskeeper digest` prints for a password.',
      { property: true, defaultNote: 'no superuser', secret: true, access: 'grants' },
    ),
    setting(
      'DigestAuthenticationProvider.digestAlg',
      'text',
      'Hash algorithm of the scheme `digest`. `SHA-256` is stronger, but all members and all ACLs must use the same one.',
      { property: true, default: 'SHA1', access: 'decides' },
    ),
    setting(
      'IPAuthenticationProvider.usexforwardedfor',
      'boolean',
      'Take the address of an HTTP client from X-Forwarded-For: the last one, which the proxy adds.',
      { ...off, access: 'decides' },
    ),
    setting(
      'X509AuthenticationProvider.superUser',
      'text',
      'Certificate subject of the superuser, who may do everything, as `whoami` shows it. Write each backslash twice.',
      { property: true, defaultNote: 'no superuser', access: 'grants' },
    ),
    ...decidingAccess(sasl()),
    setting(
      'authProvider.*',
      'pattern',
      'Another authentication provider, by the name of its Java class. The server maps known classes to its own providers.',
      { property: true, access: 'decides' },
    ),
    setting('ssl.authProvider', 'text', 'Authentication scheme of clients with a certificate.', {
      property: true,
      default: 'x509',
      choices: ['x509'],
      status: 'no effect',
      note: 'Only `x509` is supported. With another value the server does not start.',
      protects: 'selection',
      access: 'decides',
    }),
    setting('ensembleAuthName', 'text', 'Comma-separated list of the names that the scheme `ensemble` accepts.', {
      property: true,
      protects: 'selection',
      access: 'decides',
    }),
    setting('sessionRequireClientSASLAuth', 'boolean', 'Refuse clients that have not authenticated with SASL (error -124).', {
      ...off,
      protects: ['true'],
      access: 'decides',
    }),
    setting(
      'enforce.auth.enabled',
      'boolean',
      'Refuse clients without one of the schemes of `enforce.auth.schemes` (error -124).',
      { ...off, protects: ['true'], access: 'decides' },
    ),
    setting('enforce.auth.schemes', 'text', 'Comma-separated list of schemes. A client must have one of them.', {
      property: true,
      protects: 'restriction',
      access: 'decides',
    }),
    ...decidingAccess(quorumSasl()),
    setting('serverCnxnFactory', 'text', "Class of Apache's network layer.", {
      property: true,
      status: 'no effect',
      note: 'There is one network layer.',
    }),
    ...tls(),
    ...admin(),
    ...metrics(),
    ...audit(),
  ],
}

/** Marks all effective rows of a group as access control. */
function decidingAccess(entries: readonly ConfigEntry[]): ConfigEntry[] {
  return entries.map((entry) => (entry.status === 'no effect' ? entry : { ...entry, access: entry.access ?? 'decides' }))
}

function audit(): ConfigEntry[] {
  return [
    setting('audit.enable', 'boolean', 'Write [an audit log](audit-log.md) of changes and the users who made them.', {
      ...off,
      protects: ['true'],
      access: 'decides',
    }),
    setting('audit.impl.class', 'text', 'Class that writes the audit log.', {
      property: true,
      status: 'no effect',
      note: "There is one audit log, in the format of Apache's own classes. For another class the server logs a warning at its start.",
    }),
    setting('log.dir', 'path', 'Directory of the audit log. Each server needs its own.', {
      property: true,
      defaultNote: 'the environment variable `ZOO_LOG_DIR`, or `logs`',
    }),
  ]
}

function sasl(): ConfigEntry[] {
  return [
    setting(
      'java.security.auth.login.config',
      'path',
      "File with the SASL users or keytabs, as login sections in Java's format (JAAS). Kafka's `PlainLoginModule` counts as `DigestLoginModule`. Values can refer to `-D` properties and to Java's `user.home` and similar ones; one that is not set is an error.",
      { property: 'java.security.auth.login.config', protects: 'selection' },
    ),
    setting(
      'java.security.krb5.conf',
      'path',
      "Kerberos configuration file, with the default realm and the KDCs. Java's flags `java.security.krb5.realm` and `java.security.krb5.kdc` have no effect. If the header of its first section is indented, the server uses a corrected copy on Linux, so later edits need a restart.",
      { property: 'java.security.krb5.conf', defaultNote: '`KRB5_CONFIG`, or else `/etc/krb5.conf`' },
    ),
    setting('sasl.serverconfig', 'text', 'Name of the login section that authenticates clients.', {
      property: true,
      default: 'Server',
      protects: 'selection',
    }),
    setting('superUser', 'text', 'SASL user who may do everything.', { property: true, access: 'grants' }),
    setting('superUser.*', 'pattern', 'Further SASL users who may do everything.', { property: true, access: 'grants' }),
    setting(
      'SASLAuthenticationProvider.superPassword',
      'text',
      'Password of the SASL user `super`. It takes precedence over the one in the login section.',
      { property: true, secret: true, access: 'grants' },
    ),
    setting('letAnySaslUserDoX', 'text', 'Id that stands for all SASL users in an ACL of the scheme `sasl`.', {
      property: true,
      access: 'grants',
    }),
    setting('allowSaslFailedClients', 'boolean', 'Keep clients whose SASL authentication failed.', {
      ...off,
      protects: ['false'],
      access: 'grants',
    }),
    setting('kerberos.removeHostFromPrincipal', 'boolean', 'Drop the host from names such as `name/host@REALM`.', off),
    setting('kerberos.removeRealmFromPrincipal', 'boolean', 'Drop the realm from names such as `name/host@REALM`.', off),
    setting(
      'kerberos.canonicalizeHostNames',
      'boolean',
      "Use the canonical DNS names of the members' hosts in their principals.",
      { ...off, status: 'ensemble' },
    ),
    setting(
      'security.auth_to_local',
      'text',
      "[Rules](kerberos.md#names-in-acls) that map Kerberos names to short names. Regular expressions have the syntax that Java and JavaScript share, and also `\\Q...\\E`, `\\A`, `\\z`, a leading `(?i)`, `\\p{Lower}`, `\\p{Upper}`, `\\p{Alpha}`, `\\p{Digit}` and `\\p{Alnum}`. Other syntax, including Hadoop's `/L`, stops the start. In a container, do not put it into `ZOO_CFG_EXTRA`, which splits at spaces.",
      { property: true, default: 'DEFAULT', protects: 'selection' },
    ),
  ]
}

function quorumSasl(): ConfigEntry[] {
  const common = { status: 'ensemble' } as const
  return [
    setting(
      'quorum.auth.password',
      'text',
      '[Password of the members](sasl.md#between-servers). It turns the next three settings on, up to the first that is `false`. This setting is specific to tskeeper.',
      { ...common, property: true, secret: true, protects: 'restriction' },
    ),
    setting('quorum.auth.enableSasl', 'boolean', 'Authenticate servers to each other with SASL.', {
      ...common,
      default: 'false',
      protects: ['true'],
    }),
    setting('quorum.auth.learnerRequireSasl', 'boolean', 'Authenticate this server when it connects to another one.', {
      ...common,
      default: 'false',
      protects: ['true'],
    }),
    setting('quorum.auth.serverRequireSasl', 'boolean', 'Refuse servers that connect without authenticating.', {
      ...common,
      default: 'false',
      protects: ['true'],
    }),
    setting(
      'quorum.auth.learner.saslLoginContext',
      'text',
      'Name of the login section with which this server logs in to the others.',
      { ...common, default: 'QuorumLearner' },
    ),
    setting('quorum.auth.server.saslLoginContext', 'text', 'Name of the login section that authenticates other servers.', {
      ...common,
      default: 'QuorumServer',
      protects: 'selection',
    }),
    setting(
      'quorum.auth.kerberos.servicePrincipal',
      'text',
      'Kerberos principal of the other servers. In `name/_HOST`, the host of each server replaces `_HOST`.',
      { ...common, default: 'zkquorum/localhost' },
    ),
    setting('quorum.cnxn.threads.size', 'integer', "Threads of Apache's peer authentication.", {
      default: '20',
      status: 'no effect',
      note: 'One event loop serves all sockets and requests.',
    }),
  ]
}

/** The settings of TLS exist twice: `ssl.` for clients and `ssl.quorum.` for peers. */
function tls(): ConfigEntry[] {
  return [
    setting('sslQuorum', 'boolean', 'Use TLS between peers, for outgoing and incoming connections.', {
      status: 'ensemble',
      default: 'false',
      protects: ['true'],
      access: 'decides',
    }),
    setting('portUnification', 'boolean', 'Accept both TLS and plain connections from peers, for use during a migration.', {
      status: 'ensemble',
      default: 'false',
      protects: ['false'],
      access: 'grants',
    }),
    setting(
      'sslQuorumReloadCertFiles',
      'boolean',
      "Reload the key store and trust store for peers and the admin server's HTTPS when one of the files changes.",
      { status: 'ensemble', default: 'false', protects: ['true'], access: 'decides' },
    ),
    setting('client.portUnification', 'boolean', 'Accept TLS on `clientPort`, too.', {
      property: true,
      default: 'false',
      protects: ['false'],
      access: 'grants',
    }),
    setting('client.certReload', 'boolean', 'Reload the key store and trust store for clients when one of the files changes.', {
      property: true,
      default: 'false',
      protects: ['true'],
    }),
    ...decidingAccess(tlsTwin('ssl.', 'clients')),
    ...decidingAccess(tlsTwin('ssl.quorum.', 'peers and HTTPS')),
    ...noEffectSettings(
      "The server always uses the runtime's own TLS library.",
      ['ssl.sslProvider', 'fips-mode'],
      "Provider of Apache's TLS.",
    ),
    setting(
      'netty.server.outstandingHandshake.limit',
      'integer',
      'Maximum number of TLS handshakes in progress; 0 or less means no limit.',
      { property: true, default: '-1' },
    ),
    ...noEffectSettings(
      'The server always refuses such connections before the handshake.',
      ['netty.server.earlyDropSecureConnectionHandshakes'],
      'Refuse connections above the connection limit before their TLS handshake.',
    ),
    ...noEffectSettings(
      'The server always stops reading from a client that does not read its replies.',
      ['netty.advancedFlowControl.enabled'],
      "Flow control of Apache's network layer for Netty.",
    ),
  ]
}

function tlsTwin(prefix: 'ssl.' | 'ssl.quorum.', who: string): ConfigEntry[] {
  const isForPeers = prefix === 'ssl.quorum.'
  const common = { status: isForPeers ? 'ensemble' : 'effective', property: true } as const
  return [
    ...stores(prefix, who, common, "the runtime's own list, only for outgoing connections"),
    ...store(
      `${prefix}client.keyStore`,
      `the private key and the certificate chain that ${isForPeers ? 'this server presents when it connects to a peer' : '`zkServer.sh status` presents'}`,
      common,
      `\`${prefix}keyStore\``,
    ),
    ...store(
      `${prefix}server.trustStore`,
      `the authorities of the ${isForPeers ? 'peers' : 'clients'} that may connect to this server`,
      common,
      `\`${prefix}trustStore\``,
    ),
    setting(`${prefix}protocol`, 'text', `Version of TLS for ${who}.`, {
      ...common,
      defaultNote: 'TLSv1.2 and TLSv1.3',
      protects: 'TLS versions',
    }),
    setting(`${prefix}enabledProtocols`, 'text', 'Comma-separated list of the accepted TLS versions.', {
      ...common,
      defaultNote: `the value of \`${prefix}protocol\``,
      protects: 'TLS versions',
    }),
    setting(
      `${prefix}ciphersuites`,
      'text',
      "Comma-separated list of the accepted cipher suites, by Java's or OpenSSL's names. A list without a suite of TLS 1.3 turns that version off, unless it is the only one. If no suite then fits the key, the server does not start.",
      { ...common, defaultNote: "the runtime's own list", protects: 'selection' },
    ),
    setting(
      `${prefix}clientAuth`,
      'text',
      'Whether the connecting side must present a certificate. One that it does present must be valid.',
      { ...common, default: 'need', choices: ['need', 'want', 'none'], protects: ['want', 'need'] },
    ),
    setting(`${prefix}hostnameVerification`, 'boolean', 'Compare the name in a certificate with the host.', {
      ...common,
      default: 'true',
      protects: ['true'],
    }),
    setting(
      `${prefix}clientHostnameVerification`,
      'boolean',
      'Also compare the name in the certificate of the connecting side with its host.',
      { ...common, default: String(isForPeers), protects: ['true'] },
    ),
    setting(
      `${prefix}allowReverseDnsLookup`,
      'boolean',
      'Look up the host name of an address (reverse DNS) for hostname verification.',
      { ...common, default: String(isForPeers), protects: ['false'] },
    ),
    setting(
      `${prefix}crl`,
      'boolean',
      'Refuse revoked certificates. The revocation lists (CRLs) must be in the trust store, which must be a PEM file then. The server does not download any.',
      { ...common, default: 'false', protects: ['true'] },
    ),
    setting(`${prefix}ocsp`, 'boolean', 'Ask the certificate authority whether a certificate was revoked (OCSP).', {
      ...common,
      default: 'false',
      status: 'not yet',
      note: 'This version does not support OCSP, and does not start with `true`.',
      protects: ['true'],
    }),
    setting(
      `${prefix}handshakeDetectionTimeoutMillis`,
      'integer',
      'On a port for both TLS and plain connections: timeout for the first bytes of a connection, which show whether it uses TLS.',
      { ...common, default: '5000', unit: 'ms' },
    ),
    setting(`${prefix}context.supplier.class`, 'text', 'Java class that makes the TLS context.', {
      property: true,
      status: 'not yet',
      note: 'The server cannot load Java classes. It always uses the key store and trust store.',
    }),
  ]
}

function admin(): ConfigEntry[] {
  const common = { property: true } as const
  return [
    setting('admin.enableServer', 'boolean', 'Open the HTTP admin server.', {
      ...common,
      default: 'true',
      protects: ['false'],
      access: 'decides',
    }),
    setting('admin.serverAddress', 'address', 'Address of the admin server.', {
      ...common,
      default: '0.0.0.0',
      protects: 'address',
    }),
    setting('admin.serverPort', 'port', 'Port of the admin server; 0 means any free port.', { ...common, default: '8080' }),
    setting('admin.idleTimeout', 'integer', 'Time after which the admin server closes idle HTTP connections.', {
      ...common,
      default: '30000',
      unit: 'ms',
    }),
    setting('admin.commandURL', 'text', 'Path prefix of the admin commands.', { ...common, default: '/commands' }),
    setting('admin.portUnification', 'boolean', 'Accept both HTTP and HTTPS, with the key store of `ssl.quorum.*`.', {
      ...off,
      access: 'grants',
    }),
    setting('admin.forceHttps', 'boolean', 'Accept HTTPS only, with the same key store.', {
      ...off,
      protects: ['true'],
      access: 'decides',
    }),
    setting(
      'admin.needClientAuth',
      'boolean',
      'Refuse HTTPS clients without a certificate from an authority in `ssl.quorum.trustStore`.',
      { ...off, protects: ['true'], access: 'decides' },
    ),
    setting('admin.httpVersion', 'integer', 'HTTP version that the admin server offers to HTTPS clients: 11 is HTTP/1.1.', {
      ...common,
      default: '11',
      status: 'not yet',
      note: 'The server answers in HTTP/1.1, or in HTTP/1.0 if the client requests it.',
    }),
    setting('controllerPort', 'port', "Port on which Apache's test server accepts commands that make it fail.", {
      ...common,
      status: 'not yet',
      note: 'There is no such port. Tests can stop, pause and disconnect servers with `tskeeper/testing`.',
    }),
    setting(
      'admin.rateLimiterIntervalInMS',
      'integer',
      'Shortest time between two snapshots or restores over HTTP. A failed restore does not count.',
      { ...common, default: '300000', unit: 'ms' },
    ),
    setting('admin.snapshot.enabled', 'boolean', 'Allow snapshots over HTTP.', {
      ...common,
      default: 'true',
      protects: ['false'],
      access: 'decides',
    }),
    setting('admin.restore.enabled', 'boolean', 'Allow `restore` and `move_leader` over HTTP.', {
      ...common,
      default: 'true',
      protects: ['false'],
      access: 'decides',
    }),
    setting(
      'admin.history.enabled',
      'boolean',
      'Answer questions about the [history](../using/history.md) over HTTP. This setting is specific to tskeeper.',
      { ...common, default: 'true', protects: ['false'], access: 'decides' },
    ),
    setting(
      'admin.bindFailure',
      'text',
      'What the server does if the admin port is taken: `exit` with code 4, or `warn` and continue. This setting is specific to tskeeper.',
      { ...common, defaultNote: '`exit` for a standalone server, `warn` for a member of an ensemble', choices: ['exit', 'warn'] },
    ),
  ]
}

function metrics(): ConfigEntry[] {
  return [
    setting(
      'metricsProvider.className',
      'text',
      "Class of Apache's metrics provider. The Prometheus provider opens the metrics endpoint.",
      { default: 'org.apache.zookeeper.metrics.impl.DefaultMetricsProvider' },
    ),
    setting('metricsProvider.httpHost', 'address', 'Address of the metrics endpoint.', {
      default: '0.0.0.0',
      protects: 'address',
    }),
    setting(
      'metricsProvider.httpPort',
      'integer',
      'HTTP port of the metrics endpoint; 0 means any free port, -1 none. With an HTTPS port, the default is none.',
      { default: '7000', min: -1, max: 65_535 },
    ),
    setting(
      'metricsProvider.httpsPort',
      'integer',
      'HTTPS port of the metrics endpoint; -1 means none. It needs a key store, and can be the same as the HTTP port.',
      { default: '-1', min: -1, max: 65_535, protects: 'selection' },
    ),
    ...decidingAccess(metricsTls()),
    setting('metricsProvider.exportJvmInfo', 'boolean', 'Include the metrics of the process (memory, CPU, garbage collection).', {
      default: 'true',
    }),
    setting(
      'metricsProvider.prometheusMetricsSummaryRotateIntervalSeconds',
      'integer',
      'Time after which measurements appear in the percentiles.',
      { default: '60', unit: 's', status: 'no effect', note: 'Measurements appear at once.' },
    ),
    setting('metricsProvider.*', 'pattern', "Any other setting of Apache's metrics provider.", {
      status: 'no effect',
      note: 'Metrics are plain counters; there are no threads or queues to size.',
    }),
  ]
}

/** The metrics endpoint has its own key store and trust store. */
function metricsTls(): ConfigEntry[] {
  const prefix = 'metricsProvider.ssl.'
  return [
    ...stores(prefix, 'the HTTPS port of the metrics endpoint', {}),
    setting(`${prefix}need.client.auth`, 'boolean', 'Refuse HTTPS clients of the metrics endpoint that have no certificate.', {
      default: 'true',
      protects: ['true'],
    }),
    setting(
      `${prefix}want.client.auth`,
      'boolean',
      'Ask HTTPS clients of the metrics endpoint for a certificate, even if they do not need one.',
      { default: 'true' },
    ),
    setting(`${prefix}enabledProtocols`, 'text', 'Comma-separated list of the accepted TLS versions.', {
      defaultNote: 'TLSv1.2 and TLSv1.3',
      protects: 'TLS versions',
    }),
    setting(
      `${prefix}ciphersuites`,
      'text',
      "Comma-separated list of the accepted cipher suites, by Java's or OpenSSL's names.",
      { defaultNote: "the runtime's own list", protects: 'selection' },
    ),
  ]
}

/** The key store and trust store of one listener. `defaultTrust` describes the trusted authorities without a trust store. */
function stores(prefix: string, use: string, common: SettingOptions, defaultTrust?: string): ConfigEntry[] {
  return [
    ...store(`${prefix}keyStore`, `the private key and the certificate chain for ${use}`, common),
    ...store(`${prefix}trustStore`, `the certificates of the trusted authorities for ${use}`, common, defaultTrust),
  ]
}

/** The four settings of one key store or trust store. `defaultNote` says what the server uses without the file. */
function store(key: string, content: string, common: SettingOptions, defaultNote?: string): ConfigEntry[] {
  const name = key.endsWith('keyStore') ? 'key store' : 'trust store'
  const location: SettingOptions = {
    ...common,
    ...(defaultNote !== undefined && { defaultNote }),
    ...(name === 'trust store' && { protects: 'selection' }),
  }
  return [
    setting(`${key}.location`, 'path', `File with ${content}: PEM, PKCS12 or JKS.`, location),
    setting(`${key}.password`, 'text', `Password of the ${name}.`, { ...common, secret: true }),
    setting(`${key}.passwordPath`, 'path', `File that contains the password of the ${name}.`, common),
    setting(`${key}.type`, 'text', `Type of the ${name}. The server refuses a file of another type, and cannot read BCFKS.`, {
      ...common,
      defaultNote: 'detected from the contents',
      choices: ['PEM', 'PKCS12', 'JKS', 'BCFKS'],
    }),
  ]
}
