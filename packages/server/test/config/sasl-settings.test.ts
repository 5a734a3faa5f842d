import { expect, test } from 'vitest'
import { hidePropertySecrets, redactConfigText } from '../../src/config/secret-redaction.ts'
import { catchConfigError, linesAt, load } from './config-fixtures.ts'

const MEMBER = 'dataDir=/d\ninitLimit=5\nsyncLimit=2\nserver.1=a:2888:3888;2181\nserver.2=b:2888:3888;2181\n'
const files = { '/d/myid': '1' }
const loadWith = (lines: string) => load(`${MEMBER}${lines.replace(/(\S+) ?/g, 'quorum.auth.$1\n')}`, { files })

test.each([
  ['', null],
  ['enableSasl=true', { password: null, learnerRequires: false, serverRequires: false }],
  ['password=x', { password: 'x', learnerRequires: true, serverRequires: true }],
  ['password=x enableSasl=true', { password: 'x', learnerRequires: true, serverRequires: true }],
  ['password=x serverRequireSasl=false', { password: 'x', learnerRequires: true, serverRequires: false }],
  ['password=x learnerRequireSasl=false', { password: 'x', learnerRequires: false, serverRequires: false }],
  ['password=x enableSasl=false', null],
])('the quorum.auth lines "%s" give the login %j', (lines, login) => {
  expect(loadWith(lines).config.sasl.quorum).toEqual(login && expect.objectContaining(login))
})

test('a member cannot require a login that it does not use itself', () => {
  expect(catchConfigError(() => loadWith('password=x learnerRequireSasl=false serverRequireSasl=true')).cause).toContain(
    'quorum.auth.learnerRequireSasl is disabled',
  )
})

test("the members' password is in no report and no log line, also if it is repeated or overridden", () => {
  const text = `${MEMBER}quorum.auth.password=s3cret-1\nquorum.auth.password=s3cret-2\nquorum.auth.serverRequireSasl=false`
  const { config, log } = load(text, { files, properties: { 'zookeeper.quorum.auth.password': 's3cret-3' } })
  const { report, systemProperties } = config
  const shown = [log.lines, [...report.values], report.ignored, redactConfigText(text), hidePropertySecrets(systemProperties)]
  for (const each of shown) expect(JSON.stringify(each)).toMatch(/^(?!.*s3cret).*quorum\.auth\.password/)
})

const PASSWORD_KEYS = ['quorum.auth.password', 'console.password', 'SASLAuthenticationProvider.superPassword']
const WITH_LOGINS = `${MEMBER}java.security.auth.login.config=/jaas.conf\n`

test.each([
  ...['""', "''", '" "', '# s3cret', 'PASSWORD', '(hidden)', '<s3cret>', '$S3CRET', '$(cat s3cret)', '%S3CRET%', '<%= s3cret %>'],
  ...['S3CRET', 'S3CRET:-x'].flatMap((name) => [`\${${name}}`, `"\${${name}}"`, `{{ ${name} }}`, `zk-{{${name}}}`]),
  ...['null', 'None', 'undefined', 'NULL', '<no value>'].flatMap((word) => [word, `"${word}"`, `'${word}'`]),
])('the placeholder %s is no password, in a line, before a comment or in a flag', (text) => {
  for (const key of PASSWORD_KEYS) {
    const starts = [
      () => load(`${WITH_LOGINS}${key}=${text}`, { files }),
      () => load(`${WITH_LOGINS}${key}=${text}  # from the vault of s3crets`, { files }),
      () => load(WITH_LOGINS, { files, properties: { [`zookeeper.${key}`]: text } }),
    ]
    for (const start of starts)
      expect(catchConfigError(start).cause).toMatch(RegExp(`^(?!.*s3cret)${key} is a placeholder`, 'is'))
  }
})

test('an empty password of the user super stops the start', () => {
  const { cause } = catchConfigError(() => load(`${WITH_LOGINS}SASLAuthenticationProvider.superPassword=`, { files }))
  expect(cause).toContain('superPassword is empty')
})

test.each([
  'console.password=null\nconsole.enabled=false',
  'console.password=null\nadmin.enableServer=false',
  'console.password=',
  'SASLAuthenticationProvider.superPassword=null',
])('a placeholder that signs nobody in does not stop the start: %j', (lines) => {
  expect(load(MEMBER + lines, { files }).config.myId).toBe(1)
})

test.each(['a$b{c}%d', '$2a$10$abc', 'dGhl+/8=', '"abc"', 'a<b>c', '#x7Tq', 'nullify', 'none of these'])(
  '%s is a password',
  (text) => {
    const { config } = load(WITH_LOGINS + PASSWORD_KEYS.map((key) => `${key}=${text}`).join('\n'), { files })
    expect([config.sasl.quorum?.password, config.consolePassword, config.sasl.superPassword]).toEqual([text, text, text])
  },
)

test.each([
  ['s3cret  # s3cret of all', 'the text from # on is a part of the value'],
  ['"s3cret"', 'the quotes are a part of the value'],
  ["'s3cret'", 'the quotes are a part of the value'],
])("%s as the members' or the console's password is used as written, with a warning that hides it", (text, reason) => {
  const { config, log } = load(`${MEMBER}quorum.auth.password=${text}\nconsole.password=${text}`, { files })
  expect([config.sasl.quorum?.password, config.consolePassword]).toEqual([text, text])
  expect(linesAt(log, 'warn').filter((line) => line.includes(reason))).toEqual([
    expect.stringMatching(/^quorum\.auth\.password=\(hidden\).*That changes the password/),
    expect.stringMatching(/^console\.password=\(hidden\)/),
  ])
  expect(log.lines.join()).not.toContain('s3cret')
})

test.each(['Path', 'File', '.file'])('a key that ends in password%s is told that no file is read', (suffix) => {
  for (const key of ['quorum.auth.password', 'console.password'])
    expect(catchConfigError(() => load(`${MEMBER}${key}${suffix}=/secret`, { files })).cause).toMatch(
      RegExp(`has more text after ${key}.*No setting reads this password from another file`, 's'),
    )
})

test.each(['s3cret', 's3cret==', 's3cret:x', '-s3cret', '"s3cret"'])('a password %s without its = stops the start', (text) => {
  const line = `quorum.auth.password${text}`
  const [name = '', value = ''] = `zookeeper.${line}`.split('=')
  for (const start of [() => load(MEMBER + line, { files }), () => load(MEMBER, { files, properties: { [name]: value } })])
    expect(catchConfigError(start).cause).toMatch(/^(?!.*s3cret).*write quorum\.auth\.password=/s)
  const { log } = load(`${MEMBER}${line}\nquorum.auth.password=x`, { files })
  expect(JSON.stringify([log.lines, redactConfigText(line)])).not.toContain('s3cret')
})
