// Uses the client on the runtime under test: `visit.mjs ADDRESS [DIRECTORY_OF_KEYS]`. Prints the results.

import { readFileSync } from 'node:fs'
import { connect, decodeText } from '@tskeeper/client'

const [address, keys] = process.argv.slice(2)
const read = (name) => readFileSync(`${keys}/${name}.pem`)
const tls = keys === undefined ? {} : { tls: { ca: read('authority'), certificate: read('client'), key: read('client') } }
const zk = await connect(address, { deadlineMs: 20_000, ...tls })
await zk.create('/node', 'one', { mode: 'ephemeral' })
const seen = []
for await (const { value } of zk.observe('/node')) {
  seen.push(value === null ? 'gone' : decodeText(value.data))
  if (value === null) break
  await (seen.length === 1 ? zk.set('/node', 'two') : zk.delete('/node'))
}
await zk.create('/large', 'x'.repeat(500_000))
seen.push((await zk.get('/large')).data.length)
await zk.delete('/large')
await zk.close()
console.log(seen.join(' '))
