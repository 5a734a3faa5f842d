import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { runBlocking } from '@tskeeper/storage/disk/disk-job'
import { expect, test } from 'vitest'
import { type SecurityChecklist, securityChecklist } from '../../../src/admin/http/commands/security-checklist.ts'
import { load } from '../../config/config-fixtures.ts'
import { FakeServerView } from '../fake-server-view.ts'

function checklist(lines: string, view = new FakeServerView()): SecurityChecklist {
  return runBlocking(securityChecklist(load(`dataDir=/d\nclientPort=2181\n${lines}\n`).config, view))
}

test.each<[keyof SecurityChecklist, string, string[], string]>([
  ['restore without login', '', ['restore on 0.0.0.0', 'snapshot on 0.0.0.0'], 'admin.serverAddress=127.0.0.1'],
  ['restore without login', 'admin.snapshot.enabled=false', ['restore on 0.0.0.0'], 'admin.enableServer=false'],
  ['skipACL', 'skipACL=yes', ['skipACL=yes'], ''],
  ['four-letter words', '4lw.commands.whitelist=ruok, dump,*', ['dump', '*'], ''],
  ['admin address', '', ['admin.serverAddress=0.0.0.0'], 'admin.serverAddress=[::1]'],
  ['administrator', '', ['no super user'], 'DigestAuthenticationProvider.superDigest=super:x'],
  [
    'anonymous clients',
    'enforce.auth.enabled=true\nenforce.auth.schemes=digest',
    ['no SASL login or certificate required'],
    'sessionRequireClientSASLAuth=true',
  ],
  ['connection limits', 'maxClientCnxns=0', ['maxClientCnxns', 'maxCnxns'], 'maxCnxns=1000'],
  ['hard quotas', '', ['enforceQuota=false'], 'enforceQuota=true'],
  ['request size', 'jute.maxbuffer=2000000', ['jute.maxbuffer=2000000'], ''],
  ['audit log', '', ['audit.enable=false'], 'audit.enable=true'],
])('the checklist item %j fails with %j', (item, open, subjects, closed) => {
  expect(checklist(open)[item]).toEqual(subjects)
  expect(checklist(closed)[item]).toEqual([])
})

test.each([
  ['sslQuorum=false', ['neither TLS nor a login required']],
  ['portUnification=true', ['neither TLS nor a login required']],
  ['ssl.quorum.clientAuth=none', ['TLS with ssl.quorum.clientAuth=none']],
  ['ssl.quorum.clientAuth=want', ['TLS with ssl.quorum.clientAuth=want']],
  ['ssl.quorum.clientAuth=need', []],
])('with %s, the links between members are reported as %j', (line, subjects) => {
  const ensemble = 'dataDir=/d\nclientPort=2181\ninitLimit=5\nsyncLimit=2\nserver.1=a:2888:3888\nserver.2=b:2888:3888'
  const { config } = load(`${ensemble}\nsslQuorum=true\n${line}`, { files: { '/d/myid': '1' } })
  expect(runBlocking(securityChecklist(config, new FakeServerView()))['links between members']).toEqual(subjects)
})

test('a restrictive ACL on the root protects restore only while ACLs are checked', () => {
  const view = new FakeServerView()
  view.openSystemNodes = () => ({ isRootAdministered: false, changeable: [] })
  expect(checklist('', view)['restore without login']).toEqual([])
  expect(checklist('skipACL=yes', view)['restore without login']).toContain('restore on 0.0.0.0')
})

test.runIf(process.platform !== 'win32')('a data directory is reported if other users can enter it and all its parents', () => {
  const directory = mkdtempSync('/tmp/tskeeper-checklist-')
  try {
    mkdirSync(`${directory}/version-2`)
    chmodSync(`${directory}/version-2`, 0o755)
    expect(checklist(`dataDir=${directory}`)['data directories']).toEqual([])
    chmodSync(directory, 0o755)
    expect(checklist(`dataDir=${directory}`)['data directories']).toEqual([directory])
  } finally {
    rmSync(directory, { recursive: true })
  }
})

test.each([
  ['', 0],
  ['ssl.clientAuth=want', 1],
  ['clientPort=2181', 1],
])('a TLS port with %j has %i findings of anonymous clients', (line, count) => {
  const { config } = load(`dataDir=/d\nsecureClientPort=2281\nssl.keyStore.location=/zk.pem\n${line}\n`)
  expect(runBlocking(securityChecklist(config, new FakeServerView()))['anonymous clients']).toHaveLength(count)
})
