// Carries out docs/operating/recovery.md literally, and the procedures of other pages that move data. Each case causes one problem, runs
// the commands of its section on the right members, and checks their data afterwards. Only hosts, ports and directories differ.

import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { codeBlocks } from '../support/documented-file.ts'
import { freePort } from '../support/server-process.ts'
import { RecoveryLab } from './recovery-lab.ts'
import { expect, type FaultCase, type FaultSuite } from './suite.ts'

/** The procedures that are not in recovery.md, by their headings. */
const OTHER_PAGES: Readonly<Record<string, string>> = {
  'Back up': 'backup.md',
  Restore: 'backup.md',
  'Copy a data directory': 'backup.md',
  'Convert a standalone server to an ensemble': 'ensemble.md',
  'Add a member': 'runbook.md',
}

const TAKE = "To take the others' data"
const KEEP = "with this server's instead"

const RECONFIGURABLE = { reconfigEnabled: 'true', skipACL: 'yes' }

/** Causes the problem, and solves it with the commands of its section. */
type Scenario = (lab: RecoveryLab, blocks: readonly string[]) => Promise<void>

const scenarios: Readonly<Record<string, Scenario>> = {
  'Replace a failed disk': async (lab, [start = '', decide = '']) => {
    await lab.startEnsemble()
    await lab.create(1, '/kept')
    await lab.run('# zk3\nzkServer.sh stop')
    rmSync(lab.path(3, '/var/lib/tskeeper'), { recursive: true })
    await lab.run(start)
    await lab.whenServing([1, 2, 3])
    expect(await lab.has(3, '/kept'), 'server 3 got nothing from the leader')

    await lab.run('# zk1 zk3\nzkServer.sh stop')
    rmSync(lab.path(3, '/var/lib/tskeeper'), { recursive: true })
    await lab.run(start)
    await lab.untilStatus(3, /waits for server 1/)
    await lab.run(decide)
    await lab.whenServing([2, 3])
    expect(await lab.has(3, '/kept'), 'the data of server 2 are gone')
    await lab.run('# zk1\nzkServer.sh start')
    await lab.whenServing([1, 2, 3])
  },

  'Corrupt snapshot or transaction log': async (lab, [accept = '']) => {
    lab.writeAlone(1, 'zoo.cfg')
    await lab.run('# zk1\nzkServer.sh start')
    await lab.whenServing([1])
    await lab.create(1, '/lost')
    await lab.run('# zk1\nzkServer.sh stop')
    rmSync(lab.path(1, '/var/lib/tskeeper/version-2/log.1'))
    const refusal = await lab.refused(1, 'zkServer.sh start-foreground', /are incomplete: the transactions after 0x0 up to/)
    const [line = ''] = /acceptLoss=\S+/.exec(refusal) ?? []
    await lab.run(accept.replace(/acceptLoss=\S+/, line))
    await lab.whenServing([1])
    expect(!(await lab.has(1, '/lost')), 'the server has a node whose log was deleted')
  },

  'Files were replaced under a running server': async (lab, [goBack = '']) => {
    const live = lab.path(1, '/var/lib/tskeeper/version-2')
    const copy = lab.path(1, '/var/lib/tskeeper/copy')
    lab.writeAlone(1, 'zoo.cfg', { 'admin.enableServer': 'true' })
    await lab.run('# zk1\nzkServer.sh start')
    await lab.whenServing([1])
    await lab.create(1, '/early')
    cpSync(live, copy, { recursive: true })
    await lab.create(1, '/late')
    renameSync(live, `${live}.old`)
    renameSync(copy, live)
    await lab.run('# zk1\nzkServer.sh restart')
    await lab.whenServing([1])
    expect((await lab.has(1, '/early')) && !(await lab.has(1, '/late')), 'the server does not serve the copy')
    await lab.run(goBack)
    await lab.whenServing([1])
    expect(await lab.has(1, '/late'), 'the saved tree lacks a write')
  },

  'Copy a data directory': async (lab, [copy = '']) => {
    lab.writeAlone(1, 'zoo.cfg')
    await lab.run('# zk1\nzkServer.sh start')
    await lab.whenServing([1])
    await lab.create(1, '/early')
    await lab.run(copy)
    await lab.create(1, '/late')
    await lab.run(
      '# zk1\nzkServer.sh stop\nrm -r /var/lib/tskeeper/version-2\nmv /var/lib/copy/version-2 /var/lib/tskeeper/\nzkServer.sh start',
    )
    await lab.whenServing([1])
    expect((await lab.has(1, '/early')) && !(await lab.has(1, '/late')), 'the server does not serve the copy')
  },

  'Diverged log or wrong cluster': async (lab, [takeOver = '', keep = '']) => {
    await lab.startEnsemble()
    await lab.create(1, '/other')
    // The other installation has had more leaders.
    for (let round = 0; round < 2; round++) {
      await lab.run('# zk1 zk2 zk3\nzkServer.sh stop')
      await lab.run('# zk1 zk2 zk3\nzkServer.sh start')
      await lab.whenServing([1, 2, 3])
    }
    await lab.run('# zk1 zk2 zk3\nzkServer.sh stop')
    const other = join(lab.directory, 'other')
    cpSync(lab.path(3, '/var/lib/tskeeper/version-2'), other, { recursive: true })
    for (const id of [1, 2, 3]) rmSync(lab.path(id, '/var/lib/tskeeper/version-2'), { recursive: true })
    await lab.run('# zk1 zk2 zk3\nzkServer.sh start')
    await lab.whenServing([1, 2, 3])
    await lab.create(1, '/kept')
    await lab.run('# zk3\nzkServer.sh stop')
    rmSync(lab.path(3, '/var/lib/tskeeper/version-2'), { recursive: true })
    cpSync(other, lab.path(3, '/var/lib/tskeeper/version-2'), { recursive: true })
    await lab.run('# zk3\nzkServer.sh start')
    await lab.untilStatus(3, /its data belongs to another cluster than that of servers 1 and 2/)
    await lab.run(takeOver)
    await lab.whenServing([1, 2, 3])
    expect((await lab.has(3, '/kept')) && !(await lab.has(3, '/other')), 'server 3 does not hold the data of the ensemble')
    await lab.run(keep)
    await lab.whenServing([1, 2, 3])
    expect(await lab.has(1, '/other'), 'server 1 does not hold the data of the moved disk')
  },

  'Only empty members have the new member list': async (lab, [copyList = '']) => {
    for (const id of [1, 2, 3]) lab.writeConfig(id, 'zoo.cfg', [1, 2, 3], RECONFIGURABLE)
    await lab.startEnsemble()
    await lab.create(1, '/kept')
    await lab.sync(3)
    await lab.run('# zk3\nzkServer.sh stop')
    await lab.whenServing([1, 2])
    await lab.run(
      `# zk1\ntskeeper shell reconfig -add "server.4=127.0.0.1:${lab.quorumPort(4)}:${lab.spare}:observer;127.0.0.1:${await freePort()}"`,
    )
    for (const id of [1, 2]) await lab.sync(id)
    await lab.run('# zk1 zk2\nzkServer.sh stop')
    for (const id of [1, 2]) rmSync(lab.path(id, '/var/lib/tskeeper/version-2'), { recursive: true })
    // The member with data starts first, because the other two alone would start an empty ensemble.
    await lab.run('# zk3 zk1\nzkServer.sh start')
    await lab.untilStatus(1, /its own disk is new/)
    await lab.run('# zk2\nzkServer.sh start')
    const procedure = /Follow "Only empty members have the new member list"/
    for (const id of [1, 2, 3]) await lab.untilStatus(id, procedure)
    for (const id of [1, 2, 3]) await lab.untilLog(id, procedure)
    const diagnosis = await lab.outputOf(1, 'tskeeper doctor')
    expect(procedure.test(diagnosis) && !/create the file \/|Give all members/.test(diagnosis), `doctor says: ${diagnosis}`)
    await lab.run(copyList)
    await lab.whenServing([1, 2, 3])
    for (const id of [1, 2, 3]) expect(await lab.has(id, '/kept'), `server ${id} does not hold the surviving data`)
  },

  Restore: async (lab) => {
    await lab.startEnsemble()
    await lab.create(1, '/kept')
    await runOnFirst(lab, 'Back up')
    await lab.create(1, '/later')
    await runOnFirst(lab, 'Restore')
    await lab.whenServing([1, 2, 3])
    for (const id of [1, 2, 3])
      expect((await lab.has(id, '/kept')) && !(await lab.has(id, '/later')), `server ${id} does not hold the backup`)
  },

  'Recover missing writes': async (lab, [bringBack = '']) => {
    await lab.startEnsemble()
    await runOnFirst(lab, 'Back up')
    await lab.create(1, '/orders')
    await lab.create(1, '/orders/1')
    await runOnFirst(lab, 'Restore')
    await lab.whenServing([1, 2, 3])
    expect(!(await lab.has(1, '/orders')), 'the backup has a node that was written after the backup')
    await lab.run(bringBack)
    expect(await lab.has(2, '/orders/1'), 'the writes that were set aside were not recovered')
  },

  'Disaster recovery from one surviving server': async (lab, [create = '', rescue = '']) => {
    await lab.startEnsemble()
    await lab.create(1, '/kept')
    await lab.sync(3)
    await lab.run('# zk1 zk2\nzkServer.sh stop')
    for (const id of [1, 2]) rmSync(lab.path(id, '/var/lib/tskeeper/version-2'), { recursive: true })
    await lab.run(create)
    // On loopback, `init` leaves the data in the members' folders.
    for (const id of [1, 2, 3]) await lab.run(`# zk${id}\ncp new/server-${id}/zoo.cfg /etc/tskeeper/\nzkServer.sh start`)
    await lab.run(rescue)
    await lab.whenServing([1, 2, 3])
    for (const id of [1, 2, 3]) expect(await lab.has(id, '/kept'), `server ${id} does not hold the rescued data`)
  },

  'Convert a standalone server to an ensemble': async (lab, [grow = '']) => {
    lab.writeConfig(1, 'zoo.cfg.three', [1, 2, 3])
    lab.writeAlone(1, 'zoo.cfg')
    await lab.run('# zk1\nzkServer.sh start')
    await lab.whenServing([1])
    await lab.create(1, '/kept')
    await lab.run(grow)
    await lab.whenServing([1, 2, 3])
    expect(await lab.has(3, '/kept'), 'the data of the single server are gone')
  },

  'Two servers on one directory': async (lab, [move = '']) => {
    lab.writeAlone(1, 'zoo.cfg')
    lab.writeAlone(1, 'second.cfg', { clientPort: lab.spare })
    await lab.run('# zk1\nzkServer.sh start')
    await lab.whenServing([1])
    await lab.create(1, '/kept')
    await lab.refused(
      1,
      'zkServer.sh start-foreground second.cfg',
      /another server uses the directory .* configured by .*zoo\.cfg/,
    )
    await lab.run(move)
    expect(await lab.has(1, '/kept'), 'the first server was disturbed')
    await lab.run('# zk1\nzkServer.sh stop second.cfg')
  },

  'Missing dataLogDir': async (lab, [putBack = '']) => {
    lab.writeAlone(1, 'zoo.cfg', { dataLogDir: lab.path(1, '/var/lib/txnlog') })
    await lab.run('# zk1\nzkServer.sh start')
    await lab.whenServing([1])
    await lab.create(1, '/kept')
    await lab.run('# zk1\nzkServer.sh stop')
    lab.writeAlone(1, 'zoo.cfg')
    await lab.refused(1, 'zkServer.sh start-foreground', /the transaction logs of .* Set dataLogDir=\S+txnlog/)
    await lab.run(putBack)
    await lab.whenServing([1])
    expect(await lab.has(1, '/kept'), 'the server does not have its logs')
  },

  'Mismatched jute.maxbuffer': async (lab, [raise = '']) => {
    lab.writeConfig(3, 'zoo.cfg', [1, 2, 3], { 'jute.maxbuffer': 100_000 })
    await lab.startEnsemble()
    const large = 'x'.repeat(300_000)
    expect(!(await lab.accepts(1, '/large', large)), 'a write was accepted that server 3 cannot read')
    await lab.run(raise)
    await lab.whenServing([1, 2, 3])
    expect(await lab.accepts(1, '/large', large), 'the write is still refused')
  },

  'Quorum port already in use': async (lab, [look = '']) => {
    const other = createServer((socket) => socket.destroy())
    await new Promise<void>((resolve) => other.listen(lab.quorumPort(3), '127.0.0.1', resolve))
    // The highest id wins the election of an ensemble without data.
    await lab.run('# zk3 zk1\nzkServer.sh start')
    await lab.untilLog(3, /Cannot listen for learners .* lets others lead/)
    await lab.run('# zk2\nzkServer.sh start')
    await lab.whenServing([1, 2, 3])
    const seen = await lab.run(look)
    expect(seen.includes(`pid=${process.pid},`), `the program that has the port is not shown: ${seen}`)
    await new Promise((resolve) => other.close(resolve))
    await lab.untilLog(3, /The port for learners can be bound again/)
  },

  'Empty member list': async (lab, [fill = '']) => {
    for (const id of [1, 2, 3]) lab.writeConfig(id, 'zoo.cfg', [1, 2, 3], RECONFIGURABLE)
    await lab.startEnsemble()
    await lab.run('# zk3\nzkServer.sh stop')
    const main = readFileSync(lab.path(3, '/etc/tskeeper/zoo.cfg'), 'utf8')
    writeFileSync(/^dynamicConfigFile=(.*)$/m.exec(main)?.[1] ?? '', '')
    await lab.refused(3, 'zkServer.sh start-foreground', /the dynamic configuration names no server/)
    await lab.run(fill)
    await lab.whenServing([1, 2, 3])
  },

  'Add a member': async (lab, [add = '']) => {
    for (const id of [1, 2, 3]) lab.writeConfig(id, 'zoo.cfg', [1, 2, 3], RECONFIGURABLE)
    await lab.startEnsemble()
    await lab.create(1, '/kept')
    await lab.run(`${add.trim()} --no-wait`)
    cpSync(join(lab.directory, 'member-4/zoo.cfg'), lab.path(4, '/etc/tskeeper/zoo.cfg'))
    await lab.run('# zk4\nzkServer.sh start')
    await lab.run(add)
    await lab.whenServing([1, 2, 3, 4])
    expect(await lab.has(4, '/kept'), 'the new member has no data')
    expect((await lab.text(1, '/zookeeper/config')).includes('server.4='), 'the ensemble does not name the new member')
  },
}

/** The commands of a section, one text for each block. */
function blocksOf(heading: string): string[] {
  return codeBlocks(sectionsOf(pageOf(heading)).get(heading) ?? '', 'sh')
}

/** Runs a section whose commands name no server, because they work on any machine. */
async function runOnFirst(lab: RecoveryLab, heading: string): Promise<void> {
  const blocks = blocksOf(heading)
  expect(blocks.length > 0, `the page has no commands under "${heading}"`)
  await lab.run(`# zk1\n${blocks.join('')}`)
}

function pageOf(heading: string): string {
  return OTHER_PAGES[heading] ?? 'recovery.md'
}

function sectionsOf(page: string): ReadonlyMap<string, string> {
  return new Map(
    readFileSync(new URL(`../../docs/operating/${page}`, import.meta.url), 'utf8')
      .split(/^###? /m)
      .slice(1)
      .map((text) => [text.slice(0, text.indexOf('\n')), text]),
  )
}

const cases: FaultCase[] = Object.entries(scenarios).map(([heading, scenario]) => ({
  name: `${pageOf(heading)}, ${heading}`,
  only: 'ours',
  async run() {
    const blocks = blocksOf(heading)
    expect(blocks.length > 0, `the page has no commands under "${heading}"`)
    await using lab = await RecoveryLab.open()
    await scenario(lab, blocks)
    return `${blocks.join('').split('\n').length - blocks.length} lines of commands`
  },
}))

/** A standalone server with `/own` is started as member 1 after the new servers have formed an ensemble with `/theirs`. */
async function startLateServer(lab: RecoveryLab, members: readonly number[], hasLogsApart: boolean): Promise<void> {
  const dataLogDir = lab.path(1, "/var/lib/zk's logs")
  const logs = hasLogsApart ? { dataLogDir } : {}
  mkdirSync(dataLogDir)
  lab.writeAlone(1, 'zoo.cfg', logs)
  await lab.run('# zk1\nzkServer.sh start')
  await lab.whenServing([1])
  await lab.create(1, '/own')
  await lab.run('# zk1\nzkServer.sh stop')
  const others = members.slice(1)
  // The second of two voters cannot form an ensemble, so it has run standalone too.
  if (others.length === 1) lab.writeAlone(2, 'zoo.cfg')
  await lab.run(`# ${others.map((id) => `zk${id}`).join(' ')}\nzkServer.sh start`)
  await lab.whenServing(others)
  await lab.create(2, '/theirs')
  for (const id of members) lab.writeConfig(id, 'zoo.cfg', members, id === 1 ? logs : {})
  if (others.length === 1) await lab.run('# zk2\nzkServer.sh restart')
  await lab.run('# zk1\nzkServer.sh start')
}

function lateServerCase(members: readonly number[], choice: 'take' | 'keep', hasLogsApart: boolean, stopped?: number): FaultCase {
  return {
    name: `the printed commands, ${choice}, ${members.length} voters${hasLogsApart ? ', with a dataLogDir' : ''}${stopped === undefined ? '' : ', one down'}`,
    only: 'ours',
    async run() {
      await using lab = await RecoveryLab.open()
      await startLateServer(lab, members, hasLogsApart)
      const [command = ''] = await lab.advice(1, choice === 'take' ? TAKE : KEEP)
      if (stopped !== undefined) await lab.run(`# zk${stopped}\nzkServer.sh stop`)
      // The first paste of a restore is declined, so the second must still find the member's former files.
      await lab.paste(1, choice === 'take' ? command : `${command} < /dev/null | grep 'Nothing was changed'`)
      await lab.paste(1, command)
      await lab.whenServing([1])
      await lab.create(1, '/later')
      await lab.paste(1, command)
      if (stopped !== undefined) await lab.run(`# zk${stopped}\nzkServer.sh start`)
      await lab.whenServing(members)
      for (const id of members) {
        const isKept = await lab.has(id, '/own')
        expect(isKept === (choice === 'keep') && isKept !== (await lab.has(id, '/theirs')), `server ${id} has the wrong tree`)
        expect(await lab.has(id, '/later'), `a repeated command has removed a later write from server ${id}`)
      }
      return 'the log, status and doctor agree'
    },
  }
}

const foregroundCase: FaultCase = {
  name: 'the printed commands move nothing under a server in the foreground',
  only: 'ours',
  async run() {
    await using lab = await RecoveryLab.open()
    await startLateServer(lab, [1, 2, 3], true)
    const [forDaemon = ''] = await lab.advice(1, KEEP)
    await lab.run('# zk1\nzkServer.sh stop')
    lab.clearLog(1)
    let commands: string[]
    {
      await using _waiting = lab.startForeground(1)
      commands = await lab.advice(1, KEEP)
      for (const command of [forDaemon, commands[0] ?? '']) await lab.pasteRefused(1, command, /Nothing was moved/)
    }
    const [move = '', restore = ''] = commands
    await lab.paste(1, move)
    await lab.pasteRefused(1, move, /moved before/)
    // The last command begins before the server does, so it has to wait.
    const restored = lab.paste(1, restore)
    await using _joining = lab.startForeground(1)
    await restored
    for (const id of [1, 2, 3]) {
      await lab.whenServing([id])
      expect((await lab.has(id, '/own')) && !(await lab.has(id, '/theirs')), `server ${id} has the wrong tree`)
    }
    return 'both moves were refused while it ran'
  },
}

const secondChoiceCase: FaultCase = {
  name: 'the printed commands work again after the moved folder was copied back',
  only: 'ours',
  async run() {
    await using lab = await RecoveryLab.open()
    await startLateServer(lab, [1, 2, 3], false)
    const [take = ''] = await lab.advice(1, TAKE)
    await lab.paste(1, take)
    await lab.run('# zk1\nzkServer.sh stop\ncd /var/lib/tskeeper && rm -r version-2 && cp -r version-2.cluster-* version-2')
    lab.clearLog(1)
    await lab.run('# zk1\nzkServer.sh start')
    const [keep = ''] = await lab.advice(1, KEEP)
    await lab.pasteRefused(1, take.replace('-timeout 5m', '-timeout 1s'), /ConnectionLoss/)
    await lab.paste(1, keep)
    await lab.whenServing([1, 2, 3])
    expect(await lab.has(2, '/own'), 'server 2 does not hold the data of the copied folder')
    return 'the earlier command fails, and the new one restores'
  },
}

export const recoverySuite: FaultSuite = {
  name: 'recovery',
  cases: [
    ...cases,
    lateServerCase([1, 2, 3], 'take', true),
    lateServerCase([1, 2, 3], 'keep', true),
    lateServerCase([1, 2], 'keep', false),
    lateServerCase([1, 2, 3], 'keep', false, 2),
    foregroundCase,
    secondChoiceCase,
    {
      name: 'every procedure in recovery.md has a test case',
      only: 'ours',
      async run() {
        const headings = [...sectionsOf('recovery.md').keys()].filter((name) => name !== 'Quarantined files in set-aside')
        const untried = headings.filter((heading) => scenarios[heading] === undefined)
        expect(untried.length === 0, `there is no case for ${untried.join(', ')}`)
        return `${headings.length} procedures`
      },
    },
  ],
}
