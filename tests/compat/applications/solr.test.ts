import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { SHORT_LIVED_JAVA_FLAGS } from '../../support/java-flags.ts'
import { freePort } from '../../support/server-process.ts'
import { fetchJars } from '../apache-release.ts'
import { Programs } from './programs.ts'
import { connectStringOf, creationsOf, look, migrateAndKillLeaders, startApacheEnsemble } from './troubled-ensemble.ts'

const FOLDER = join(import.meta.dirname, 'solr')
const OVERSEER = '/solr/overseer_elect/leader'

test('Solr 9.10.1 loses no session, alias or document, and replaces a dead overseer', async () => {
  const jars = fetchJars(join(FOLDER, 'pom.xml'), 'solr', 'solr-core-9.10.1.jar')
  if ('problem' in jars) throw new Error(jars.problem)
  const java = [...SHORT_LIVED_JAVA_FLAGS, '-Xmx512m', '-cp', jars.classPath]
  await using ensemble = await startApacheEnsemble()
  await (await ensemble.connect(1)).create('/solr', '')
  await using programs = new Programs('SIGKILL')
  const servers = connectStringOf(ensemble)
  const nodes: string[] = []
  for (const port of [await freePort(), await freePort()]) {
    const home = join(programs.directory, `home-${port}`)
    mkdirSync(home)
    const cloud = `<str name="zkHost">${servers}/solr</str><str name="host">127.0.0.1</str><int name="hostPort">${port}</int>`
    writeFileSync(join(home, 'solr.xml'), `<solr><solrcloud>${cloud}<str name="hostContext">solr</str></solrcloud></solr>`)
    const name = `127.0.0.1:${port}_solr`
    programs.start(name, 'java', [...java, join(FOLDER, 'SolrNode.java'), home, `${port}`])
    nodes.push(name)
  }
  const ephemerals = [OVERSEER, ...nodes.map((name) => `/solr/live_nodes/${name}`)]
  await programs.until('both nodes are live', async () => !(await creationsOf(ensemble, ephemerals)).includes(null))
  const registered = await creationsOf(ensemble, ephemerals)

  const load = programs.start('load', 'java', [...java, join(FOLDER, 'SolrLoad.java'), servers, join(FOLDER, 'orders')])
  const reported = (what: string): string[] => programs.reported('load', what)
  const progress = (): Promise<void> => {
    const aliases = reported('created').length + 2
    const documents = reported('added').length + 50
    return programs.until('Solr works', () => reported('created').length >= aliases && reported('added').length >= documents)
  }
  await migrateAndKillLeaders(ensemble, progress)
  expect(await creationsOf(ensemble, ephemerals)).toEqual(registered)
  expect(reported('not added')).toEqual([])

  const overseer = async (): Promise<string | undefined> => {
    const text = (await look(ensemble, OVERSEER))?.text
    return nodes.find((name) => text?.includes(name))
  }
  const first = await overseer()
  await programs.stop(first ?? '', 'SIGKILL')
  const other = nodes.find((name) => name !== first)
  await programs.until('the other node is the overseer', async () => (await overseer()) === other)
  await progress()
  const state = (await look(ensemble, '/solr/collections/orders/state.json'))?.meaning
  const led = expect.stringContaining(`${other}: active, leader`)
  expect(state).toEqual({ what: 'Solr collection orders', shard1: led, shard2: led })

  load.stdin?.end('\n')
  await programs.until('all documents are read', () => load.exitCode === 0)
  // A request that failed while its Solr node died may have taken effect.
  expect(reported('read')).toEqual(expect.arrayContaining(reported('added')))
  expect(reported('listed')).toEqual(expect.arrayContaining(reported('created')))
  await ensemble.checkTrees()
  console.log(`Solr has all of ${reported('added').length} documents and ${reported('created').length} aliases`)
})
