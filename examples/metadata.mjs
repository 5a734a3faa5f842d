// Optimistic concurrency and transactions: a write succeeds only on the version that was read, and related changes are atomic.
//
//   node examples/metadata.mjs

import { connect, decodeJson, encodeJson, isZooKeeperError } from 'tskeeper/client'

const client = await connect(process.env.SERVERS ?? '127.0.0.1:2181')
// Each run begins with an empty subtree, which is the root for `zk`.
await client.delete('/examples/metadata', { recursive: true, missingOk: true })
await client.create('/examples/metadata', '', { withParents: true })
const zk = client.at('/examples/metadata')

await zk.create('/tables/orders', encodeJson({ columns: ['id'] }), { withParents: true })
await zk.create('/tables/index', encodeJson(['orders']))

// Two clients read the same version. The second write is refused, so that client reads again and reapplies its change.
const alice = await zk.get('/tables/orders')
const bob = await zk.get('/tables/orders')
async function addColumn({ data, stat }, column) {
  const table = decodeJson(data)
  await zk.set('/tables/orders', encodeJson({ columns: [...table.columns, column] }), { version: stat.version })
}
await addColumn(alice, 'price')
try {
  await addColumn(bob, 'customer')
} catch (error) {
  if (!isZooKeeperError(error, 'BAD_VERSION')) throw error
  console.log('bob reads again')
  await addColumn(await zk.get('/tables/orders'), 'customer')
}
console.log(decodeJson((await zk.get('/tables/orders')).data).columns.join(', '))

// One transaction creates the table and adds it to the index.
const index = await zk.get('/tables/index')
await zk
  .transaction()
  .create('/tables/customers', encodeJson({ columns: ['id'] }))
  .set('/tables/index', encodeJson([...decodeJson(index.data), 'customers']), { version: index.stat.version })
  .commit()
console.log(decodeJson((await zk.get('/tables/index')).data).join(', '))

await client.close()
