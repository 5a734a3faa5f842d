import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { OutputBuffer } from '../../src/connection/output-buffer.ts'

test('copies of frames of any size keep their bytes through later frames and flushes', async () => {
  const frames = fc.array(fc.tuple(fc.uint8Array({ maxLength: 1_500, size: 'max' }), fc.boolean()), {
    maxLength: 60,
    size: 'max',
  })
  const property = fc.property(frames, (all) => {
    const output = new OutputBuffer()
    const copies = all.map(([frame, isLastOfTurn]) => {
      const start = output.writer.position
      output.writer.writeBytes(frame)
      const copy = output.copyFrom(start)
      if (isLastOfTurn) output.flush({ write: () => true })
      return copy
    })
    expect(copies.map((copy) => copy.toHex())).toEqual(all.map(([frame]) => frame.toHex()))
  })
  await fc.assert(property, { numRuns: 30 })
})
