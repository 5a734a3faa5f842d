// A program of the drill: see workload.ts.

import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, digestMd5, isZooKeeperError } from '@tskeeper/client'
import { Lock } from '@tskeeper/recipes'

const say = (text) => process.stdout.write(`${text} ${Date.now()}\n`)
const [ca, key] = process.argv.slice(3).map((path) => readFileSync(path))
const zk = await connect(process.argv[2], {
  renewSession: true,
  sessionTimeoutMs: 10_000,
  tls: { ca, certificate: key, key },
  sasl: digestMd5('app', 'secret'),
})

async function watch() {
  for await (const { value } of zk.observe('/app/setting')) say(`saw ${value?.text() ?? 'nothing'}`)
}

async function write() {
  for (let number = 1; ; number++) {
    try {
      const { sessionId } = zk
      await new Lock(zk, '/app/lock').withLock(async () => {
        const fromMs = Date.now()
        await sleep(20)
        const toMs = Date.now()
        await zk.create(`/app/ours/n${number}`)
        say(`wrote n${number}`)
        if (zk.sessionId === sessionId) say(`held ${fromMs}-${toMs}`)
      })
    } catch (error) {
      say(`failed ${isZooKeeperError(error) ? error.code : error.name}`)
      await sleep(100)
    }
  }
}

await Promise.all([watch(), write()])
