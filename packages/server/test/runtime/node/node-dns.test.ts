import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { afterEach, expect, test, vi } from 'vitest'
import { verifyPeerHostname } from '../../../src/runtime/node/peer-hostname.ts'

const ADDRESS = '127.0.0.7'
const NAME = 'elsewhere.example'
const certificate = new X509Certificate(
  readFileSync(new URL('../../../../../tests/support/golden/tls/elsewhere.pem', import.meta.url)),
)

afterEach(() => vi.restoreAllMocks())

/** Replaces the resolver: `system` is its name for the address, `records` are those of `reverse`, and each name has `forward`. */
function resolver({ system = ADDRESS, records = [] as string[], forward = ADDRESS }): void {
  const dns = process.getBuiltinModule('node:dns').promises
  vi.spyOn(dns, 'lookupService').mockResolvedValue({ hostname: system, service: '0' })
  vi.spyOn(dns, 'reverse').mockResolvedValue(records)
  vi.spyOn(dns, 'lookup').mockImplementation((async (name: string, options?: { all: boolean }) => {
    const found = { address: name === ADDRESS ? ADDRESS : forward, family: 4 }
    return options?.all ? [found] : found
  }) as typeof dns.lookup)
}

const check = (areNamesLookedUp = true) =>
  verifyPeerHostname(certificate, { host: null, address: ADDRESS }, { areNamesLookedUp, settingPrefix: 'ssl.quorum.' })

test.each([
  ['the first name of a line in the hosts file', { system: NAME }],
  ['a further name of the address', { system: 'first.example', records: ['second.example', NAME] }],
])('a certificate for %s is accepted, if names are looked up', async (_what, names) => {
  resolver(names)
  await expect(check()).resolves.toBeUndefined()
  await expect(check(false)).rejects.toThrow('ssl.quorum.hostnameVerification=false')
})

test('a name from a reverse lookup does not count if it belongs to another address', async () => {
  resolver({ system: NAME, records: [NAME], forward: '127.0.0.8' })
  await expect(check()).rejects.toThrow(`the certificate is for DNS:${NAME}, not for ${ADDRESS}:`)
})

test("the subject's name does not count if the certificate lists other addresses", async () => {
  resolver({ system: NAME })
  const checkHost = vi.spyOn(X509Certificate.prototype, 'checkHost')
  const withAddress = new X509Certificate(
    readFileSync(new URL('../../../../../tests/support/golden/tls/server.pem', import.meta.url)),
  )
  await expect(verifyPeerHostname(withAddress, { host: null, address: ADDRESS }, { areNamesLookedUp: true })).rejects.toThrow(
    `not for ${ADDRESS}, ${NAME}`,
  )
  expect(checkHost).toHaveBeenCalledWith(NAME, { subject: 'never' })
})

test('connections from one address share its pending lookup, and no answer is kept', async () => {
  resolver({ system: NAME })
  const { lookupService } = process.getBuiltinModule('node:dns').promises
  await Promise.all(Array.from({ length: 50 }, () => check()))
  expect(lookupService).toHaveBeenCalledTimes(1)
  resolver({ system: NAME, forward: '127.0.0.8' })
  await expect(check()).rejects.toThrow('the certificate is for')
})

test.each([
  ['lookupService', ADDRESS],
  ['lookup', 'first.example'],
  ['reverse', ADDRESS],
] as const)('if %s gets no answer, the error blames the lookup and not the certificate', async (call, subject) => {
  resolver({ system: 'first.example' })
  const fail = (code: string) =>
    vi.spyOn(process.getBuiltinModule('node:dns').promises, call).mockRejectedValue(Object.assign(new Error(code), { code }))
  fail('EAI_AGAIN')
  await expect(check()).rejects.toThrow(
    `cannot check whether ${ADDRESS} is a host of its certificate (DNS:${NAME}): the lookup of ${subject} failed (EAI_AGAIN);`,
  )
  fail('ENOTFOUND')
  await expect(check()).rejects.toThrow(`the certificate is for DNS:${NAME}, not for ${ADDRESS}`)
})
