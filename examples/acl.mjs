// Access control lists (ACLs): a price that only its owner may change, and a key that only its owner may read.
//
//   node examples/acl.mjs

import { CREATOR_ALL_ACL, connect, isZooKeeperError, READ_ACL } from 'tskeeper/client'

const servers = process.env.SERVERS ?? '127.0.0.1:2181'
// The scheme `digest` sends the password as plain text, so use TLS in production.
const owner = await connect(servers, { auth: [{ scheme: 'digest', auth: 'billing:secret' }] })
const guest = await connect(servers)

// CREATOR_ALL_ACL gives all permissions to the identities of the client that creates the node.
const ownerWrites = [...CREATOR_ALL_ACL, ...READ_ACL]
if ((await owner.exists('/examples')) === null) await owner.create('/examples')
await owner.put('/examples/acl', '', { acl: ownerWrites })
// A node does not inherit its parent's ACL: without the option, everybody could change it.
await owner.put('/examples/acl/price', '10', { acl: ownerWrites })
await owner.put('/examples/acl/key', 'hidden', { acl: CREATOR_ALL_ACL })

async function attempt(action, call) {
  try {
    await call()
    console.log(`${action}: allowed`)
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_AUTH')) throw error
    console.log(`${action}: refused`)
  }
}
await attempt('the guest reads the price', () => guest.get('/examples/acl/price'))
await attempt('the guest changes the price', () => guest.set('/examples/acl/price', '0'))
await attempt('the guest reads the key', () => guest.get('/examples/acl/key'))
// The parent's ACL decides who may create and delete a node.
await attempt('the guest deletes the key', () => guest.delete('/examples/acl/key'))
await attempt('the owner reads the key', () => owner.get('/examples/acl/key'))

await owner.delete('/examples/acl', { recursive: true })
await Promise.all([owner.close(), guest.close()])
