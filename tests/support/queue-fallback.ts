import { internalChecks, type ZooKeeper } from '@tskeeper/client'

/** Makes a client see servers without the extension for queues, such as Apache's. It needs a call for each view from `at`, too. */
export function withQueueFallback<Client extends ZooKeeper>(zk: Client): Client {
  internalChecks.hooksOf(zk).readQueue = async () => null
  return zk
}
