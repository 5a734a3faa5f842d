// A name registry, and unique ids.
//
//   node examples/naming.mjs

import { connect } from 'tskeeper/client'
import { NameRegistry, UniqueIds } from 'tskeeper/recipes'

const zk = await connect(process.env.SERVERS ?? '127.0.0.1:2181')

// The name stays bound while its owner's session lives. Any client can resolve it to the address.
const names = new NameRegistry(zk, '/names')
const binding = await names.bind('billing', '10.0.0.7:8080')
console.log(`billing is at ${await names.resolve('billing')}`)
await binding.close()
console.log(`billing is at ${(await names.resolve('billing')) ?? 'no address any more'}`)

// Ten concurrent calls each get a different number.
const ids = new UniqueIds(zk, '/orders')
const numbers = await Promise.all(Array.from({ length: 10 }, () => ids.nextNumber()))
console.log(`${new Set(numbers).size} of ${numbers.length} numbers are different`)
const { name } = await ids.nextName('order-', 'for alice')
console.log(`the order is called ${name}`)

await zk.close()
