import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { TokenSigner } from '../../../src/admin/console/token-signer.ts'
import { nodeRuntime } from '../../../src/runtime/node/node-runtime.ts'

test('a token is valid with the same password and kind, until it expires', async () => {
  const clock = new ManualClock()
  const [here, there, stranger] = ['zebra', 'zebra', 'horse'].map((password) => new TokenSigner(password, clock))
  const note = (await here?.write('pass', 'zk2:8080', 'ours')) ?? ''
  expect(await there?.read('pass', note, 1000)).toEqual({ subject: 'zk2:8080', signInId: 'ours', writtenMs: clock.nowMs() })
  expect(await stranger?.read('pass', note, 1000)).toBeNull()
  expect(await there?.read('session', note, 1000)).toBeNull()
  clock.advance(1001)
  expect(await there?.read('pass', note, 1000)).toBeNull()
})

test('a modified or malformed token is rejected', async () => {
  const notes = new TokenSigner('zebra', new ManualClock())
  const note = await notes.write('session', 'x', 'ours')
  for (let at = 0; at < note.length - 1; at++) {
    const changed = `${note.slice(0, at)}${note[at] === 'A' ? 'B' : 'A'}${note.slice(at + 1)}`
    expect(await notes.read('session', changed, 1000)).toBeNull()
  }
  for (const nonsense of ['', '.', 'session', 'session..']) expect(await notes.read('session', nonsense, 1000)).toBeNull()
})

test('a sealed text opens only if it is unmodified and the password and purpose match', async () => {
  const { clock, random } = nodeRuntime()
  const own = new TokenSigner('stripes', clock)
  const sealed = await own.seal('question to 2', 'ops:secret', random)
  expect(atob(sealed)).not.toContain('secret')
  expect(await own.unseal('question to 2', sealed)).toBe('ops:secret')
  expect(await own.unseal('question to 3', sealed)).toBeNull()
  for (const damaged of ['', sealed.slice(4), sealed.slice(0, -4)]) expect(await own.unseal('question to 2', damaged)).toBeNull()
  expect(await new TokenSigner('spots', clock).unseal('question to 2', sealed)).toBeNull()
})
