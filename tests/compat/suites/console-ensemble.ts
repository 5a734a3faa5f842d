/** Tests the web console of a member whose leader runs Apache's server. */
import type { Gathered, HistoryReply, LogReply, Overview, TimelineReply } from '@tskeeper/server/internal/admin/console/api'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { ProcessEnsemble, SUPER_DIGEST, SUPER_IDENTITY } from '../../support/process-ensemble.ts'
import { freePort } from '../../support/server-process.ts'
import { checkEqual, runCase, type Suite } from '../suite.ts'
import { JAVA, ZOOKEEPER_JAR } from './cli-session.ts'
import { letLastLead, planOf } from './mixed-plans.ts'

const PASSWORD = 'stripes'

export const consoleEnsembleSuite: Suite = {
  name: 'console-ensemble',
  purpose: "the web console in an ensemble with Apache's members",
  targets: ['ours'],
  software: [{ file: ZOOKEEPER_JAR, debianPackage: 'zookeeper' }, { command: JAVA }],
  run: (context) => runCase(context, "the console shows Apache's leader, edits through it, and signs out without it", useConsole),
}

async function useConsole(): Promise<void> {
  const adminPort = await freePort()
  const withConsole = {
    'admin.enableServer': 'true',
    'admin.serverAddress': '127.0.0.1',
    'admin.serverPort': adminPort,
    'console.password': PASSWORD,
    'DigestAuthenticationProvider.superDigest': SUPER_DIGEST,
  }
  await using ensemble = await ProcessEnsemble.plan(planOf('oa'), { memberConfig: (id) => (id === 1 ? withConsole : {}) })
  for (const id of ensemble.ids) await ensemble.launch(id)
  await letLastLead(ensemble)
  const visitor = await new ConsoleVisitor(`http://127.0.0.1:${adminPort}/console/`).signIn(PASSWORD)
  const { members } = await visitor.event<Overview>('overview')
  checkEqual(
    members.map(({ report }) => report?.mode),
    ['follower', 'leader'],
    'the roles',
  )
  const { absent } = await visitor.read<Gathered<LogReply>>('members/log')
  checkEqual(
    absent.map(({ server, state }) => [server, state]),
    [[2, 'apache']],
    'the members without a log',
  )
  const [user, password] = SUPER_IDENTITY.split(':')
  await visitor.post('identity', { user, password })
  for (const [name, body] of [
    ['create', { data: '' }],
    ['set-data', { data: btoa('new'), version: 0 }],
    ['delete', { count: 1, version: 1 }],
  ] as const)
    checkEqual((await visitor.post(name, { path: '/edited', ...body })).status, 200, `the status of ${name}`)
  const { changes } = await visitor.read<HistoryReply>('history', { path: '/edited' })
  checkEqual(
    changes.map(({ deed }) => deed.type),
    ['deleted', 'set', 'created'],
    'the history of the node',
  )
  const timeline = await visitor.read<TimelineReply>('timeline', { spanMs: '3600000' })
  checkEqual(
    timeline.events.flatMap((event) => (event.type === 'elected' ? event.leader : []))[0],
    2,
    'the last leader in the timeline',
  )
  checkEqual(
    timeline.absent.map(({ state }) => state),
    ['apache'],
    'the members without a journal',
  )
  checkEqual(JSON.parse((await visitor.post('sign-out')).text), { absent: [] }, 'the reply to the sign-out')
}
