import { type ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'

/** Makes a client, and its later views from `at`, see servers without the extension for queues, such as Apache's. */
export function withQueueFallback<Client extends ZooKeeper>(zk: Client): Client {
  const at = zk.at.bind(zk)
  hooksOf(zk).readQueue = async () => null
  return Object.assign(zk, { at: (path: string) => withQueueFallback(at(path)) })
}
