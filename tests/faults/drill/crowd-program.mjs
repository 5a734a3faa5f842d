// Many sessions, each with an ephemeral node and a watch on the setting. It prints "saw VALUE" when all have seen a value and have
// their nodes, "expired SESSION" for a lost session, whose trace it saves in SESSION.trace, and "lost ID" for a lost write.
// These values of the setting are orders:
//
//   busy...    a tenth of the sessions write and read without a pause, until the next value
//   churn...   a quarter of the sessions are replaced before the "saw"

import { readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, digestMd5, isZooKeeperError, nodeRuntime, silentLogger } from '@tskeeper/client'
import { MaintainedNode } from '@tskeeper/recipes'
import { traceSession, watchPauses } from './session-trace.mjs'

const say = (text) => process.stdout.write(`${text} ${Date.now()}\n`)
const servers = process.argv[2]
const count = Number(process.argv[3])
const [ca, key] = process.argv.slice(4).map((path) => readFileSync(path))
const options = {
  renewSession: true,
  logger: silentLogger,
  tls: { ca, certificate: key, key },
  sasl: digestMd5('app', 'secret'),
}
const pauses = watchPauses(nodeRuntime())
const members = []
let nextId = 0

async function join() {
  const id = nextId++
  const { runtime, onState } = traceSession(nodeRuntime(), pauses, (session, trace) => {
    writeFileSync(`${session}.trace`, trace)
    say(`expired ${session}`)
  })
  const zk = await connect(servers, { ...options, runtime })
  const member = { id, zk, node: new MaintainedNode(zk, `/app/crowd/${process.pid}-${id}`), setting: null }
  zk.on('state', onState)
  await member.node.ready()
  members.push(member)
  void watch(member)
}

async function watch(member) {
  for await (const { value } of member.zk.observe('/app/setting')) {
    const previous = member.setting
    member.setting = value?.text()
    if (member.id % 10 === 0 && member.setting !== previous && member.setting?.startsWith('busy')) void work(member)
  }
}

async function work(member) {
  const { zk, node, setting } = member
  let acknowledged = 0
  while (member.setting === setting) {
    try {
      if ((await zk.get(node.path)).stat.version < acknowledged) say(`lost ${member.id}`)
      acknowledged = (await zk.set(node.path, '')).version
    } catch (error) {
      if (!isZooKeeperError(error)) throw error
      await sleep(100)
    }
  }
}

async function fill() {
  while (members.length < count) await Promise.all(Array.from({ length: Math.min(20, count - members.length) }, join))
}

await fill()
for (let reported = null; ; await sleep(200)) {
  const [{ setting }] = members
  if (setting === reported || members.some((each) => each.setting !== setting || each.node.state.type !== 'present')) continue
  if (setting?.startsWith('churn')) {
    await Promise.all(members.splice(0, count / 4).map(({ zk }) => zk.close()))
    await fill()
  }
  say(`saw ${setting}`)
  reported = setting
}
