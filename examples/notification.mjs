// Notification through a node: one program waits for a message, and another sends it.
//
//   node examples/notification.mjs wait
//   node examples/notification.mjs tell "the build is ready"

import { connect, decodeText } from 'tskeeper/client'

const [role = 'wait', news = 'hello'] = process.argv.slice(2)
const NODE = '/news'
const zk = await connect(process.env.SERVERS ?? '127.0.0.1:2181')

if (role === 'tell') {
  if ((await zk.exists(NODE)) === null) await zk.create(NODE, news)
  else await zk.set(NODE, news)
  console.log(`told: ${news}`)
} else {
  // `observe` starts with the current value, so either program may start first. It also survives lost connections.
  for await (const { value } of zk.observe(NODE)) {
    if (value === null) {
      console.log('no news yet')
      continue
    }
    console.log(`heard: ${decodeText(value.data)}`)
    break
  }
}

await zk.close()
