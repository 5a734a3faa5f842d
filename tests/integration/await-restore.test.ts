import { expect, test } from 'vitest'
import { ServerFixture } from './server-fixture.ts'

test("a tree that has held clients' data never waits for a restore, even if it is empty again", async () => {
  await using server = await ServerFixture.start()
  const client = await server.connect()
  await client.delete('/missing').catch(() => {})
  await using pristine = await server.startOnCopy({ awaitRestore: true })
  await expect(pristine.connect()).rejects.toThrow()

  await client.create('/gone')
  await client.delete('/gone')
  await using used = await server.startOnCopy({ awaitRestore: true })
  await (await used.connect()).create('/served')
})
