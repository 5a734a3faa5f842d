import { expect, test } from 'vitest'
import { hidePropertySecrets, redactConfigText } from '../../src/config/secret-redaction.ts'
import { load } from './config-fixtures.ts'

test('a configuration is shown as written, without secrets and comments', () => {
  const text = [
    '# ssl.keyStore.password=an old one \\',
    'tickTime = 2000',
    'ssl.keyStore.password = one \\',
    '  two',
    'DigestAuthenticationProvider.superDigest:super:three',
    'dataDir=/d',
  ].join('\n')
  expect(redactConfigText(text)).toBe(
    ['tickTime = 2000', 'ssl.keyStore.password=(hidden)', 'DigestAuthenticationProvider.superDigest=(hidden)', 'dataDir=/d'].join(
      '\n',
    ),
  )
})

test('a secret key spelled with escapes is hidden, too', () => {
  expect(redactConfigText('ssl.keyStore.pass\\u0077ord=four\n')).toBe('ssl.keyStore.password=(hidden)\n')
})

test('properties are sorted by name, with secret values hidden', () => {
  const properties = new Map([
    ['zookeeper.snapCount', '5'],
    ['zookeeper.ssl.keyStore.password', 'one'],
    ['java.io.tmpdir', '/tmp'],
  ])
  expect(Object.entries(hidePropertySecrets(properties))).toEqual([
    ['java.io.tmpdir', '/tmp'],
    ['zookeeper.snapCount', '5'],
    ['zookeeper.ssl.keyStore.password', '(hidden)'],
  ])
})

const MISPLACED = [
  'zookeeper.ssl.keyStore.password=s3cret',
  'ssl.keystore.password=s3cret',
  '#console.password=s3cret',
  '  ! the password is s3cret',
  'snapCount=5\r#console.password=s3cret',
  'metricsProvider.authToken=s3cret',
  's3cret',
  's3cret==',
  'ssl.keyStore.location=/k.jks # s3cret',
  'snapCount=5 console.password=s3cret',
  'tickTime=2000\\\nconsole.password=s3cret',
  'standaloneEnabled=true console.password s3cret',
  'ssl.clientAuth=need console.password: s3cret',
  'server.1=a:2888:3888 console.password=s3cret',
  'X509AuthenticationProvider.superUser=CN=a\\\nconsole.password=s3cret',
  'ssl.keystore.password=s3cret\nssl.keystore.password=s3cret2',
  'metricsProvider.className=x console.password=s3cret',
  'ssl.keystore.password="s3cret"',
  'ssl.keystore.password=s3cret #1',
]

/** The log output or the error of a start with these lines. */
function startText(lines: string): string {
  try {
    const { config, log } = load(`dataDir=/d\n${lines}\n`)
    const values = Object.values(hidePropertySecrets(config.systemProperties))
    return JSON.stringify([log.lines, values, Object.keys(hidePropertySecrets(config.systemProperties))])
  } catch (error) {
    return String((error as Error).cause)
  }
}

test.each(MISPLACED)('the password in %j appears in no command, log line or error message', (lines) => {
  expect(redactConfigText(`dataDir=/d\n${lines}\n`)).toMatch(/^dataDir=\/d\n/)
  expect(redactConfigText(`dataDir=/d\n${lines}\n`)).not.toContain('s3cret')
  expect(startText(lines)).not.toContain('s3cret')
})

test('a warning about a hidden key gives its position instead', () => {
  expect(startText('s3cret')).toContain('Unknown key (hidden) after dataDir in /srv/conf/zoo.cfg has no effect')
})

test('members, lists, subjects and paths with spaces are shown', () => {
  const text =
    'server.1=a:2888:3888;2181\n4lw.commands.whitelist=srvr, mntr\nX509AuthenticationProvider.superUser=CN=a,O=b\ndataDir=/my data\n'
  expect(redactConfigText(text)).toBe(text)
})

test('a property of another program is listed without its value', () => {
  const properties = new Map([['javax.net.ssl.keyStorePassword', 's3cret']])
  expect(hidePropertySecrets(properties)).toEqual({ 'javax.net.ssl.keyStorePassword': '(hidden)' })
})

test('a bad escape in a password is reported without quoting the password', () => {
  expect(() => redactConfigText('console.password=a\\us3cret')).toThrow(expect.not.objectContaining({ cause: expect.anything() }))
})
