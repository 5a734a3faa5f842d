import { expect, test } from 'vitest'
import { load } from './config-fixtures.ts'

const MINIMAL = 'dataDir=/d\n'
const DEFAULT = 0xfffff

test.each([
  ['by default', '', {}, [DEFAULT, DEFAULT, 2 * DEFAULT]],
  // Apache's servers ignore this line in the file.
  ['with a line in the file', 'jute.maxbuffer=4000000', {}, [4000000, 4000000, 2 * DEFAULT]],
  ['with a system property', '', { 'jute.maxbuffer': '0x400000' }, [4194304, 4194304, 8388608]],
  ['with both', 'jute.maxbuffer=5000000', { 'jute.maxbuffer': '4000000' }, [5000000, 5000000, 8000000]],
  ['with slack of its own', 'jute.maxbuffer.extrasize=2000', {}, [DEFAULT, 2000, DEFAULT + 2000]],
  ['with what the others can take', 'jute.maxbuffer.others=3000000', {}, [DEFAULT, DEFAULT, 6000000]],
  ['with tiny ones', 'jute.maxbuffer=10\njute.maxbuffer.extrasize=5\njute.maxbuffer.others=10', {}, [10, 1024, 1034]],
])(
  '%s, the size limits of this server and of other members are computed as in Apache’s server',
  (_, line, properties, limits) => {
    const { config } = load(`${MINIMAL}${line}\n`, { properties })
    expect([config.juteMaxBuffer, config.juteMaxBufferExtraSize, config.silentReadableBytes]).toEqual(limits)
  },
)
