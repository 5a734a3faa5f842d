// `doctor --pid` reads only /proc, so a shell with the arguments, jar and admin port of Apache's server stands in for it.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { createServerDirectory, removeServerDirectory } from '../../support/server-process.ts'

const FLAG = '-Dzookeeper.superUser=hush'
const JAAS = '-Djava.security.auth.login.config=jaas.conf'
const KERBEROS = 'java.security.auth.login.config=jaas.conf\njava.security.krb5.conf=krb5.conf'
const IPV4 = '-Djava.net.preferIPv4Stack=true'
const MEMBER = 'initLimit=5\nsyncLimit=5\nstandaloneEnabled=false\nserver.1=127.0.0.1:2888:3888'
const SITE = {
  jar: 'zookeeper-3.9.5.jar',
  hasAdminPort: true,
  flags: '',
  env: {},
  lines: '',
  /** The lines of a separate file for tskeeper. */
  ours: '',
  script: '',
  isEdited: false,
}

describe.runIf(process.platform === 'linux')('doctor --pid', () => {
  test.each<[Partial<typeof SITE>, number, string]>([
    [{ flags: '-Xmx1g -Dzookeeper.log.dir=/x -Dzookeeper.jmx.log4j.disable=true -Dkafka.logs.dir=/x' }, 0, 'carry over'],
    [{ flags: '-Dzookeeper.serverCnxnFactory=hush -Dzookeeper.forceSync=yes' }, 0, 'carry over'],
    [{ flags: FLAG }, 2, 'would not get -Dzookeeper.superUser'],
    [{ env: { JAVA_TOOL_OPTIONS: FLAG } }, 2, 'would not get -Dzookeeper.superUser'],
    [{ env: { JVMFLAGS: FLAG } }, 0, 'carry over'],
    [{ flags: FLAG, script: `JVMFLAGS=${FLAG}` }, 0, 'carry over'],
    [{ flags: FLAG, script: `JVMFLAGS=${FLAG}`, env: { _JAVA_OPTIONS: `${FLAG}2` } }, 2, 'another value'],
    [{ flags: FLAG, lines: 'superUser=hush2' }, 0, 'carry over'],
    [{ flags: FLAG, lines: 'superUser=hush2', isEdited: true }, 3, 'another value'],
    [{ flags: '-Dzookeeper.admin.enableServer=true', lines: 'admin.enableServer=false', isEdited: true }, 0, 'were not compared'],
    [{ lines: 'skipACL=yes', isEdited: true }, 0, 'were not compared'],
    [{ ours: 'ssl.quorum.hostnameVerification=false' }, 2, 'Only tskeeper'],
    [{ ours: 'DigestAuthenticationProvider.digestAlg=SHA-256' }, 2, 'Only tskeeper'],
    [{ ours: 'ssl.clientAuth=want' }, 2, 'Only tskeeper'],
    [{ ours: 'sslQuorum=true' }, 2, 'Only tskeeper'],
    [{ ours: 'ssl.ciphersuites=hush' }, 2, 'Only tskeeper'],
    [{ ours: 'acl.inherit=/\nconsole.password=hush\nhistory.retain=7d\nssl.protocol=TLSv1.3' }, 0, 'carry over.'],
    [{ lines: `${MEMBER}\nquorum.auth.password=hush-hush-hush-hush` }, 2, "could not join Apache's members"],
    [{ ours: 'reconfigEnabled=true' }, 2, 'Only tskeeper'],
    [{ ours: 'server.1=127.0.0.1:2888:3888' }, 2, 'Only tskeeper'],
    [{ ours: 'admin.restore.enabled=false\nssl.quorum.allowReverseDnsLookup=false\nssl.crl=true' }, 0, 'carry over.'],
    [{ lines: 'admin.enableServer=true', ours: 'admin.enableServer=false' }, 0, 'carry over.'],
    [{ flags: `${JAAS} -Djava.security.krb5.realm=hush`, lines: KERBEROS }, 2, '-Djava.security.krb5.realm'],
    [{ flags: `${JAAS} -Djava.security.krb5.kdc=hush`, lines: KERBEROS }, 2, '-Djava.security.krb5.kdc'],
    [{ flags: `${JAAS} -Djava.security.krb5.realm=T -Djava.security.krb5.kdc=127.0.0.1`, lines: KERBEROS }, 0, 'carry over.'],
    [{ flags: '-Dzookeeper.ssl.keyStore.password:hush' }, 0, 'carry over.'],
    [{ script: 'JVMFLAGS=-Dzookeeper.ssl.keyStore.passwordhush' }, 0, 'carry over.'],
    [{ flags: '-Dzookeeper.sasl.password:hush=x' }, 2, 'without that protection'],
    [{ flags: '-Djute.maxbuffer=0x400000', ours: 'jute.maxbuffer=4194304' }, 0, 'carry over.'],
    [{ flags: '-Djute.maxbuffer=0xfffff' }, 0, 'carry over.'],
    [{ lines: '4lw.commands.whitelist=srvr, ruok', ours: '4lw.commands.whitelist=ruok,srvr' }, 0, 'carry over.'],
    [{ flags: '-Djute.maxbuffer=5000000', lines: 'jute.maxbuffer=2000000' }, 2, 'another value'],
    [{ flags: '-Dzookeeper.requireSaslEverywhere=true' }, 2, 'without that protection'],
    [{ script: 'JVMFLAGS=-Dzookeeper.skipACL=yes' }, 2, 'Only tskeeper would get skipACL'],
    [{ flags: '-Djava.security.auth.login.config=gone', lines: 'java.security.auth.login.config=gone' }, 2, 'no such file'],
    [{ lines: 'clientPortAddress=203.0.113.7' }, 2, 'not an address of this machine'],
    [{ flags: IPV4 }, 2, 'only on IPv4'],
    [{ flags: IPV4, lines: 'listenOnIPv4Only=true' }, 0, 'carry over.'],
    [{ flags: IPV4, ours: 'listenOnIPv4Only=false' }, 0, 'carry over.'],
    [{ flags: IPV4, lines: 'clientPortAddress=127.0.0.1\nadmin.serverAddress=127.0.0.1' }, 0, 'carry over.'],
    [{ flags: `${IPV4}\r` }, 0, 'carry over.'],
    [{ lines: 'jute.maxbuffer=262144' }, 2, 'ignores the line jute.maxbuffer'],
    [{ lines: 'readonlymode.enabled=true', isEdited: true }, 2, 'ignores the line readonlymode.enabled'],
    [{ lines: 'znode.container.checkIntervalMs=5' }, 2, 'ignores the line znode.container.checkIntervalMs'],
    [{ lines: 'requestThrottleLimit=5' }, 2, 'ignores the line requestThrottleLimit'],
    [{ lines: 'java.security.auth.login.config=jaas.conf' }, 2, 'ignores the line java.security.auth'],
    [
      { lines: 'request_throttle_max_requests=5\nreadonlymode.enabled=false\nznode.container.maxPerMinute=10000' },
      0,
      'carry over.',
    ],
    [
      { jar: 'zookeeper-3.10.0.jar', lines: 'admin.enableServer=false\nznode.container.maxNeverUsedIntervalMs=300000' },
      0,
      'carry over.',
    ],
    [{ flags: '-Dzookeeper.jute.maxbuffer=9', script: 'JVMFLAGS=-Dzookeeper.jute.maxbuffer=9' }, 2, 'ignores -Dzookeeper.jute'],
    [{ flags: '-Dzookeeper.skipACL=yes\r', script: 'JVMFLAGS=-Dzookeeper.skipACL=yes\r\n' }, 2, 'a carriage return'],
    [{ flags: '-Dzookeeper.skipACL="yes"', ours: 'skipACL=yes' }, 2, 'the quotes'],
    [
      { flags: '-Dzookeeper.forceSync=yes\r -Dzookeeper.4lw.commands.whitelist=ruok\r', ours: '4lw.commands.whitelist=ruok' },
      0,
      'carry over.',
    ],
    [{ lines: 'kerberos.removeHostFromPrincipal=TRUE' }, 2, 'only in lower case'],
    [{ lines: 'dataDir=data' }, 2, 'dataDir is a relative path'],
    [{ script: 'ZOO_LOG_DIR=zoo.cfg/logs' }, 2, 'cannot write its output'],
    [{ lines: 'audit.enable=true\nlog.dir=zoo.cfg/audit' }, 2, 'cannot write the audit log'],
    [{ lines: 'audit.enable=true\nlog.dir=/', ours: 'audit.enable=true' }, 0, 'carry over.'],
    [{ flags: IPV4, lines: 'listenOnIPv4Only=yes' }, 2, 'would count as false'],
    [{ flags: IPV4, script: `JVMFLAGS=${IPV4}` }, 0, 'carry over.'],
    [{ env: { JAVA_TOOL_OPTIONS: IPV4 } }, 2, 'only on IPv4'],
    [{ script: 'ZOOPIDFILE=zoo.cfg/pid' }, 2, 'cannot write its PID file'],
    [{ script: 'ZOOPIDFILE=$ZOOCFGDIR/../zk.pid' }, 3, 'Only a shell can tell ZOOPIDFILE'],
    [{ script: 'ZOO_LOG_DIR=$LOGS/zk' }, 3, 'Only a shell can tell ZOO_LOG_DIR'],
    [{ lines: 'admin.serverAddress=localhost' }, 0, 'carry over.'],
    [{ jar: 'zookeeper.jar' }, 2, 'admin.snapshot.enabled'],
    [{ jar: 'zookeeper.jar', lines: 'admin.snapshot.enabled=false\nadmin.restore.enabled=true' }, 0, 'carry over'],
    [{ jar: 'zookeeper-3.10.0.jar' }, 2, 'admin.enableServer'],
    [{ hasAdminPort: false }, 2, 'admin.enableServer'],
    [{ jar: 'zookeeper-3.7.2.jar' }, 2, 'upgrade it'],
    [{ jar: 'zookeeper-3.11.0.jar' }, 3, 'not checked'],
    [{ jar: 'all.jar' }, 3, 'Cannot tell the release'],
    [{ flags: '@options' }, 3, 'argument file'],
    [{ script: '. ./other' }, 3, 'Only a shell'],
  ])('%j exits with %i, and the verdict says "%s"', async (site, code, verdict) => {
    const { jar, hasAdminPort, flags, env, lines, ours, script, isEdited } = { ...SITE, ...site }
    const cwd = createServerDirectory()
    onTestFinished(() => removeServerDirectory(cwd))
    const admin = createServer().listen(0, '127.0.0.1')
    onTestFinished(() => void admin.close())
    await once(admin, 'listening')
    const { port } = admin.address() as AddressInfo
    const common = `dataDir=${cwd}/data\nclientPort=2181\nadmin.serverPort=${port}\n`
    mkdirSync(join(cwd, 'data'))
    writeFileSync(join(cwd, 'data/myid'), '1')
    writeFileSync(join(cwd, 'zoo.cfg'), common + lines)
    writeFileSync(join(cwd, 'ours.cfg'), common + ours)
    writeFileSync(join(cwd, 'jaas.conf'), 'Server { DigestLoginModule required user_a="b"; };')
    writeFileSync(join(cwd, 'krb5.conf'), '[libdefaults]\n default_realm = T\n[realms]\n T = {\n kdc = 127.0.0.1:88\n }')
    utimesSync(join(cwd, 'zoo.cfg'), 0, isEdited ? Date.now() / 1000 + 3600 : 0)
    writeFileSync(join(cwd, 'java.env'), script)
    symlinkSync('zookeeper.jar', join(cwd, 'zookeeper-3.8.0.jar'))
    const args = ['java', ...flags.split(' '), 'org.apache.zookeeper.server.quorum.QuorumPeerMain', 'zoo.cfg']
    const stdio = ['pipe', 'pipe', 'ignore', hasAdminPort ? Reflect.get(admin, '_handle').fd : 'ignore']
    const child = spawn('/bin/sh', ['-c', `exec 4>${jar}; echo; read line`, ...args], { cwd, env, stdio })
    onTestFinished(() => void child.kill())
    await once(child.stdout ?? child, 'data')
    const environment = new FakeEnvironment({}, cwd)
    const exitCode = await runCommand(['doctor', '--config', ours ? 'ours.cfg' : 'zoo.cfg', '--pid', `${child.pid}`], environment)
    expect([exitCode, environment.stdout.split('\n').at(-2)]).toEqual([code, expect.stringContaining(verdict)])
    expect(environment.stdout.includes(`ZOOCFGDIR=${cwd}`)).toBe(verdict.startsWith('Only a shell'))
    expect(environment.stdout).not.toContain('hush')
  })
})
