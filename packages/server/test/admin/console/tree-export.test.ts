import { Perm } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { exportTree, requireExportable } from '../../../src/admin/console/tree-export.ts'
import { SampleTree } from './sample-tree.ts'

const CLOSED = [{ perms: Perm.all, scheme: 'digest', id: 'ops:hash' }]

/** Exports `/a`, and revokes read access to a node once the first child of `/a/b` has been sent. */
async function exportWhileClosing(closed: string): Promise<string[]> {
  const data = 'x'.repeat(70_000)
  const sample = new SampleTree().add('/a').add('/a/b').add('/a/b/1', { data }).add('/a/b/2', { data }).add('/other')
  const pause = async (): Promise<void> => sample.setAcl(closed, CLOSED)
  const deps = { tree: sample.database.tree, reader: sample.readBy(), pause, ended: new AbortController().signal }
  let text = ''
  for await (const chunk of exportTree('/a', deps)) text += chunk
  return text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line).path)
}

test.each(['/a', '/a/b'])('an export fails if %s becomes unreadable while its subtree is being sent', async (path) => {
  await expect(exportWhileClosing(path)).rejects.toThrow('withdrawn during the export')
})

test('an export continues if an unrelated node becomes unreadable', async () => {
  expect((await exportWhileClosing('/other')).sort()).toEqual(['/', '/b', '/b/1', '/b/2'])
})

test('an export fails if the tree is replaced, instead of applying the ACLs of other nodes', async () => {
  const big = { data: 'x'.repeat(70_000) }
  const sample = new SampleTree().add('/a').add('/a/1', { data: 'secret', acl: CLOSED }).add('/a/2', big)
  const pause = async (): Promise<void> => {
    sample.successor = new SampleTree().add('/a').add('/a/3', { data: 'public' }).database
  }
  const chunks = exportTree('/a', {
    tree: sample.database.tree,
    reader: sample.readBy(),
    pause,
    ended: new AbortController().signal,
  })
  expect((await chunks.next()).value).toContain('"/2"')
  await expect(chunks.next()).rejects.toThrow('replaced its data')
})

test.each([
  [CLOSED, 'the ACL of /a/b does not let you read it'],
  [[...CLOSED, { perms: Perm.read, scheme: 'world', id: 'anyone' }], 'the ACL of /a/b needs the admin permission'],
])('an export and its check fail at a node with the ACL %j', async (acl, reason) => {
  const sample = new SampleTree().add('/a').add('/a/b', { acl })
  const deps = { tree: sample.database.tree, reader: sample.readBy(), pause: async () => {}, ended: new AbortController().signal }
  await expect(requireExportable('/a', deps)).rejects.toThrow(reason)
  await expect(exportTree('/a', deps).next()).rejects.toThrow(reason)
})

test('the check of a large subtree pauses', async () => {
  const sample = new SampleTree().add('/a')
  for (let index = 0; index < 5000; index++) sample.add(`/a/${index}`)
  let pauseCount = 0
  const pause = async (): Promise<void> => void pauseCount++
  await requireExportable('/a', {
    tree: sample.database.tree,
    reader: sample.readBy(),
    pause,
    ended: new AbortController().signal,
  })
  expect(pauseCount).toBeGreaterThanOrEqual(2)
})
