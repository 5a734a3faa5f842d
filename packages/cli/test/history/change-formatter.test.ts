import type { Change } from '@tskeeper/history/node-change'
import { expect, test } from 'vitest'
import { ChangeFormatter } from '../../src/history/history-command.ts'

function linesOf(...sets: (readonly [path: string, version: number])[]): string[] {
  const written: string[] = []
  const lines = new ChangeFormatter((text) => written.push(text))
  for (const [path, version] of sets) {
    const deed: Change['deed'] = { type: 'set', version, data: Buffer.from(`${'-'.repeat(99)}${version}`) }
    lines.add({ path, deed, zxid: 1, timeMs: 0, sessionId: 0n }, `${path} ${version}\n`)
  }
  lines.flush()
  return written
}

test('a long value is shown with its diff against the previous version, if that is known', () => {
  const context = '-'.repeat(16)
  expect(linesOf(['/a', 5], ['/b', 4], ['/a', 4], ['/a', 2])).toEqual([
    `/a 5; at byte 99: ..."${context}4" -> ..."${context}5" (100 -> 100 bytes)\n`,
    '/b 4\n',
    '/a 4\n',
    '/a 2\n',
  ])
})
