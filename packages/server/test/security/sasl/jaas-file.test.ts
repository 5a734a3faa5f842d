import { userInfo } from 'node:os'
import { expect, test } from 'vitest'
import { loginFileProperties } from '../../../src/config/sasl-settings.ts'
import { LoginFileError, parseLoginFile, readLoginText } from '../../../src/security/sasl/jaas-file.ts'
import { jaasPasswordsByUser, kerberosLoginOf, loginOf } from '../../../src/security/sasl/jaas-section.ts'

const DIGEST = 'org.apache.zookeeper.server.auth.DigestLoginModule'

const FILE = `
// for clients
Server {
  ${DIGEST} required
  user_super="adminsecret" /* two
  lines */ user_bob="b\\"o\\\\b;}"
  user_eve=plain;
};
Client { ${DIGEST} required username="bob" password="a b"; };
QuorumServer {
  ${DIGEST} REQUIRED user_a="1";
  ${DIGEST} optional user_b="2";
};
Kerberos {
  com.sun.security.auth.module.Krb5LoginModule required
  useKeyTab=true keyTab="/etc/x" storeKey=true;
};
Empty { ${DIGEST} required; };
Other { com.example.Login required; };
`

const file = parseLoginFile(FILE, 'jaas.conf')

test('users are read from the server section, with quotes and escapes resolved', () => {
  expect([...jaasPasswordsByUser(file, 'Server')]).toEqual([
    ['super', 'adminsecret'],
    ['bob', 'b"o\\b;}'],
    ['eve', 'plain'],
  ])
})

test('the users of all modules of a section count', () => {
  expect([...jaasPasswordsByUser(file, 'QuorumServer').keys()]).toEqual(['a', 'b'])
})

test('the client section gives the user name and password', () => {
  expect(loginOf(file, 'Client')).toEqual({ username: 'bob', password: 'a b' })
})

test('a Kerberos section gives its options, and a password section gives none', () => {
  const text = `Client { ${DIGEST} optional username=a password=b;
    com.sun.security.auth.module.Krb5LoginModule required useTicketCache=TRUE ticketCache="FILE:/tmp/c" principal="a/b@C" debug=true; };`
  expect(kerberosLoginOf(parseLoginFile(text, 'client.conf'), 'Client')).toEqual({
    path: 'client.conf',
    section: 'Client',
    line: 2,
    principal: 'a/b@C',
    usesKeytab: false,
    keytab: null,
    usesTicketCache: true,
    ticketCache: '/tmp/c',
  })
  expect(kerberosLoginOf(file, 'Kerberos')).toMatchObject({ usesKeytab: true, keytab: '/etc/x', usesTicketCache: false })
  expect(kerberosLoginOf(file, 'Server')).toBeNull()
})

test.each([
  ['Kerberos', 'jaas.conf:15: the section Kerberos asks for Kerberos, so it has no passwords'],
  ['Other', 'jaas.conf:19: the section Other names the login module com.example.Login, which is unknown'],
  ['Empty', 'jaas.conf:18: the section Empty names no user'],
  ['Missing', 'jaas.conf: there is no section Missing; the file has Server, Client, QuorumServer, Kerberos, Empty, Other'],
])('the section %s is refused with the file and the line', (name, message) => {
  expect(() => jaasPasswordsByUser(file, name)).toThrow(message)
})

test('a client section without a user name and password is refused', () => {
  expect(() => loginOf(file, 'Server')).toThrow('jaas.conf:4: the section Server has no credentials')
})

test.each([
  [
    `Server {\n ${DIGEST} required\n user_a="1"\n};`,
    'jaas.conf:4: there is } where an option, or the ; that ends the module should be',
  ],
  [`Server {\n ${DIGEST} user_a="1";\n};`, 'jaas.conf:2: there is user_a where one of required'],
  [`Server {\n ${DIGEST} required user_a="1";\n}`, 'jaas.conf:3: the file ends where ; should be'],
  [`Server {\n ${DIGEST} required user_a "secret";\n};`, 'jaas.conf:2: there is a text in quotes where = should be'],
  [`Server {\n ${DIGEST} required user_a=;\n};`, 'jaas.conf:2: there is ; where the value of user_a should be'],
  [`Server {\n ${DIGEST} required user_a="1;\n};`, 'jaas.conf:2: a quote is not closed on its line'],
  [`Server {\n ${DIGEST} required user_a="\${x}";\n};`, 'jaas.conf:2: the value of user_a refers to a property'],
  ['Server {};\nServer {};', 'jaas.conf:2: there is a section Server already'],
  ['{', 'jaas.conf:1: there is { where the name of a section should be'],
])('a syntax error is reported with its line: %j', (text, message) => {
  expect(() => parseLoginFile(text, 'jaas.conf')).toThrow(message)
  expect(() => parseLoginFile(text, 'jaas.conf')).toThrow(LoginFileError)
})

test('a file with nothing but a comment has no sections', () => {
  expect(parseLoginFile('/* nothing */ // here', 'jaas.conf').sections.size).toBe(0)
})

test("Kafka's PlainLoginModule also supplies users and a login", () => {
  const module = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
  const file = parseLoginFile(`Server { ${module} username="a" password="b" user_c="d"; };`, 'jaas.conf')
  expect([[...jaasPasswordsByUser(file, 'Server')], loginOf(file, 'Server')]).toEqual([
    [['c', 'd']],
    { username: 'a', password: 'b' },
  ])
})

function optionsOf(options: string) {
  const properties = loginFileProperties(new Map(Object.entries({ dir: '/keys$&', empty: '' })), '/work')
  const { sections } = parseLoginFile(`"Server" { "${DIGEST}" "required" ${options}; };`, 'jaas.conf', properties)
  return Object.fromEntries(sections.get('Server')?.[0]?.options ?? [])
}

test.each([
  ['"a"="b"', { a: 'b' }],
  ['a=true// c\n b=true//c\n c=true/*c*/ d/*c*/=e', { a: 'true', b: 'true', c: 'true', d: 'e' }],
  ['user_a=pa//ss user_b=pass// c\n keyTab=file:///a//b', { user_a: 'pa//ss', user_b: 'pass', keyTab: 'file:///a//b' }],
  [`a="\${dir}\${/}x" b="\${user.dir}" c="\${user.home}"`, { a: '/keys$&/x', b: '/work', c: userInfo().homedir }],
  [`a="\${{dir}}" b="\${dir"`, { a: `\${{dir}}`, b: `\${dir` }],
])('quoted names, comments and properties are read: %j', (text, options) => {
  expect(optionsOf(text)).toEqual(options)
})

test('an unset or empty property is refused, and is named unless it is part of a password', () => {
  expect(() => optionsOf(`keyTab="\${other}"`)).toThrow('add -Dother=')
  expect(() => optionsOf(`password="\${secret}"`)).toThrow(/^(?!.*secret).*not set/)
  expect(() => optionsOf(`user_a="\${empty}"`)).toThrow('the value of user_a refers to a property that is empty')
})

test.each([
  ["'hunter2'", "'hunter2'", 'only "double quotes"'],
  ['“hunter2”', '“hunter2”', 'only "double quotes"'],
  ['"hunter\\062"', 'hunter062', 'Java reads a backslash'],
])('the password %s keeps its value, with a warning that names the line and not the password', (written, value, text) => {
  const parsed = parseLoginFile(`Server {\n  ${DIGEST} required\n  user_bob=${written};\n};`, 'jaas.conf')
  expect(jaasPasswordsByUser(parsed, 'Server').get('bob')).toBe(value)
  expect(parsed.warnings).toEqual([expect.stringContaining(`jaas.conf:3: ${text}`)])
  expect(parsed.warnings?.join()).not.toContain('hunter')
})

test('apostrophes in comments and texts, and escaped backslashes, cause no warning', () => {
  const text = `// bob's\nServer { ${DIGEST} required user_bob="'a'" user_eve="C:\\\\admin" user_al=it's; };`
  expect(parseLoginFile(text, 'jaas.conf').warnings).toEqual([])
})

test('the comments of a login file may be in any encoding, but its passwords may not', () => {
  const read = (password: string): string =>
    readLoginText(
      Buffer.from(`/* \xe4\n\xe4 */ Server { // \xe4\nM required user_a="${password}";// \xe4\n};`, 'latin1'),
      'jaas.conf',
    )
  expect(parseLoginFile(read('a'), 'jaas.conf').sections.get('Server')?.[0]?.options.get('user_a')).toBe('a')
  for (const password of ['a//\xe4', '//\xe4', 'a // \xe4'])
    expect(() => read(password)).toThrow('jaas.conf, line 3: it has an invalid character')
})
