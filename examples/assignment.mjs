// Builds the tree in which a master assigns tasks to workers. The nodes of running processes are ephemeral, so they disappear
// with their owners. The programs in master-worker/ use such a tree.
//
//   node examples/assignment.mjs

import { connect, decodeText } from 'tskeeper/client'

const client = await connect(process.env.SERVERS ?? '127.0.0.1:2181')
// Each run begins with an empty subtree, which is the root for `zk`.
await client.delete('/examples/assignment', { recursive: true, missingOk: true })
await client.create('/examples/assignment', '', { withParents: true })
const zk = client.at('/examples/assignment')

await zk.create('/master', 'master1.example.com:2223', { mode: 'ephemeral' })
for (const place of ['/workers', '/tasks', '/assign']) await zk.create(place)
await zk.create('/workers/worker-1', 'foo.com:2181', { mode: 'ephemeral' })
const task = await zk.create('/tasks/task-1-', 'run cmd', { mode: 'persistent-sequential' })

// The master has seen the worker and the task, and assigns the task.
await zk.create('/assign/worker-1')
await zk.create(task.replace('/tasks', '/assign/worker-1'))

async function print(path) {
  const { data } = await zk.get(path)
  const text = decodeText(data) ?? ''
  console.log(text === '' ? path : `${path} = ${text}`)
  for (const name of (await zk.children(path)).sort()) await print(path === '/' ? `/${name}` : `${path}/${name}`)
}
await print('/')

await client.close()
