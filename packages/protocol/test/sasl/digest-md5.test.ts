import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parseDirectives, requiredDirective } from '../../src/sasl/digest-directives.ts'
import { CLIENT_SERVICE, DigestMd5Client, DigestMd5Server, nonceOf, SaslError } from '../../src/sasl/index.ts'
import { utf8Bytes, utf8Read } from '../../src/utf8.ts'

/** The two exchanges of RFC 2831, section 4. */
const examples = [
  {
    protocol: 'imap',
    nonce: 'OA6MG9tEQGm2hh',
    cnonce: 'OA6MHXh6VqTrRk',
    response: 'd388dad90d4bbd760a152321f2143af7',
    proof: 'ea40f60335c427b5527b84dbabcdfffd',
  },
  {
    protocol: 'acap',
    nonce: 'OA9BSXrbuRhWay',
    cnonce: 'OA9BSuZWMSpW8m',
    response: '6084c6db3fede7352c551284490fd0fc',
    proof: '2f0b3d7c3c2e486600ef710726aa2eae',
  },
]

test.each(examples)(
  'both sides produce the tokens of the RFC 2831 example for $protocol',
  ({ protocol, nonce, cnonce, response, proof }) => {
    const service = { protocol, serverName: 'elwood.innosoft.com' }
    const server = new DigestMd5Server(service, nonce, (username) => (username === 'chris' ? 'secret' : null))
    const client = new DigestMd5Client('chris', 'secret', service, cnonce)
    const answer = client.step(server.step(null))
    expect(requiredDirective(parseDirectives(text(answer)), 'response')).toBe(response)
    const last = server.step(answer)
    expect(text(last)).toBe(`rspauth=${proof}`)
    expect(server.username).toBe('chris')
    expect(client.isComplete).toBe(false)
    expect(client.step(last)).toBe(null)
    expect(client.isComplete).toBe(true)
  },
)

/** See `MakeSaslExchanges.java`. */
type Exchange = [string, string, string, string, string | null, string, string, string]
const golden = readFileSync(new URL('../golden/sasl-exchanges.txt', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as Exchange)

test.each(golden)("the tokens for the user %s match those of Java's client and server", (...exchange) => {
  const [username, password, protocol, serverName, actAs, challenge, response, proof] = exchange
  const service = { protocol, serverName }
  const server = new DigestMd5Server(service, requiredDirective(parseDirectives(challenge), 'nonce'), (name) =>
    name === username ? password : null,
  )
  expect(text(server.step(new Uint8Array(0)))).toBe(challenge)
  expect(text(server.step(utf8Bytes(response)))).toBe(proof)
  expect(server.username).toBe(username)
  const theirs = parseDirectives(response)
  const client = new DigestMd5Client(username, password, service, requiredDirective(theirs, 'cnonce'))
  const ours = parseDirectives(text(client.step(utf8Bytes(challenge))))
  for (const name of ['username', 'realm', 'nonce', 'nc', 'digest-uri', 'charset', 'qop'])
    expect(ours.get(name)).toEqual(theirs.get(name))
  // Java's client includes the authorization id in the hash. Ours never sends one.
  if (actAs !== null) return
  expect(ours.get('response')).toEqual(theirs.get('response'))
  client.step(utf8Bytes(proof))
  expect(client.isComplete).toBe(true)
})

test('a token without a charset is read as ISO 8859-1', () => {
  const server = new DigestMd5Server(CLIENT_SERVICE, 'n', (username) => (username === 'Jürgen' ? 'x' : null))
  const client = new DigestMd5Client('Jürgen', 'x', CLIENT_SERVICE, 'c')
  const answer = text(client.step(server.step(null))).replace('charset=utf-8,', '')
  server.step(Uint8Array.from(answer, (character) => character.charCodeAt(0)))
  expect(server.username).toBe('Jürgen')
})

test.each([
  ['another password', (answer: string) => answer.replace(/response=./, 'response=x')],
  ['an unknown user', (answer: string) => answer.replace('"bob"', '"eve"')],
  ['a nonce of another exchange', (answer: string) => answer.replace('nonce="n"', 'nonce="m"')],
  ['a second use of the nonce', (answer: string) => answer.replace('nc=00000001', 'nc=00000002')],
  ['another service', (answer: string) => answer.replace('zookeeper/', 'imap/')],
  ['another realm', (answer: string) => answer.replace('realm="zk-sasl-md5"', 'realm="x"')],
  ['a protection that is not there', (answer: string) => answer.replace('qop=auth', 'qop=auth-conf')],
  ['somebody who wants to act for another', (answer: string) => `${answer},authzid="eve"`],
  ['two users', (answer: string) => `${answer},username="bob"`],
  ['an open quote', (answer: string) => `${answer},x="`],
  ['nothing', () => ''],
  ['too much', (answer: string) => `${answer},x=${'y'.repeat(5000)}`],
])('a server refuses %s', (_what, change) => {
  const server = new DigestMd5Server(CLIENT_SERVICE, 'n', (username) => (username === 'bob' ? 'secret' : null))
  const client = new DigestMd5Client('bob', 'secret', CLIENT_SERVICE, 'c')
  const answer = text(client.step(server.step(null)))
  expect(() => server.step(utf8Bytes(change(answer)))).toThrow(SaslError)
  expect(server.username).toBe(null)
})

test.each([
  ['that does not know the password', [challenge('n'), 'rspauth=00000000000000000000000000000000']],
  ['that does not prove anything', [challenge('n'), null]],
  ['that asks for nothing', [null]],
  ['that wants encryption', [`${challenge('n')},qop="auth-conf"`]],
  ['that wants another algorithm', [challenge('n').replace('md5-sess', 'md5')]],
])('a client refuses a server %s', (_what, tokens) => {
  const client = new DigestMd5Client('bob', 'secret', CLIENT_SERVICE, 'c')
  const last = tokens.pop() ?? null
  for (const token of tokens) client.step(token === null ? null : utf8Bytes(token))
  expect(() => client.step(last === null ? null : utf8Bytes(last))).toThrow(SaslError)
  expect(client.isComplete).toBe(false)
})

test('a nonce is the hex form of its bytes', () => {
  expect(nonceOf(Uint8Array.of(0, 10, 255))).toBe('000aff')
})

function challenge(nonce: string): string {
  return `realm="zk-sasl-md5",nonce="${nonce}",charset=utf-8,algorithm=md5-sess`
}

function text(token: Uint8Array | null): string {
  return token === null ? '' : utf8Read(token, 0, token.length)
}
