import * as fc from 'fast-check'

const FIRST_SURROGATE = 0xd800
const SURROGATE_COUNT = 0x800

/** Any Unicode scalar value, as the `unit` of `fc.string`. The built-in unit `binary` first takes seconds to index all of them. */
export const anyCharacter: fc.Arbitrary<string> = fc
  .integer({ min: 0, max: 0x10ffff - SURROGATE_COUNT })
  .map((index) => String.fromCodePoint(index < FIRST_SURROGATE ? index : index + SURROGATE_COUNT))
