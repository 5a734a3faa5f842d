// Checks `doctor --pid` against what both servers do. At each drawn site it observes Apache's server, follows the advice of `doctor`, makes
// the manual's switch, and observes ours. If `doctor` passed the site, nothing may differ that it has not named.

import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { networkInterfaces, tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { choiceOption, integerAtLeast, numberOption, readCommandLine } from '@tskeeper/harness/command-line'
import { buildIfStale } from '../../../scripts/build/current.ts'
import { fourLetterWord, otherClassPath } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { APACHE_LINES, fetchApacheRelease } from '../apache-release.ts'
import { socketsBeyondIpv4 } from './all-ports.ts'
import { hasAudited, listeningPorts, type Observations, observe, populate } from './observe.ts'
import { CLIENT_PORT, DUAL_HOST, drawSite, followAdvice, type Site } from './sites.ts'
import { Stage } from './stage.ts'

const USAGE = `usage: node tests/compat/switch/run.ts [options]

Switches drawn sites from Apache's server to ours, and compares what doctor --pid says with what changes. Needs Linux, root and a build.

  --seed N        of the first site; the others have the following seeds (1)
  --sites N       the number of sites (5)
  --apache LINE   the newest release of ${APACHE_LINES.join(' or ')}, fetched with Maven (Debian's 3.8)`

const START_TIMEOUT_MS = 90_000
const ADVICE_ROUNDS = 2
/** The differences that `doctor` may pass, each with the note that it must then print. */
const NAMED: readonly [observation: RegExp, note: RegExp][] = [
  [/^port 80\d\d /, /stricter admin\.(enableServer|serverAddress)/],
  [/^SASL login$/, /whom fips-mode rejects/],
]

const text = { type: 'string' } as const
const { firstSeed, siteCount, line } = readCommandLine(
  USAGE,
  { options: { seed: text, sites: text, apache: text } },
  ({ values }) => ({
    firstSeed: numberOption(values, 'seed', 1, integerAtLeast(0)),
    siteCount: numberOption(values, 'sites', 5, integerAtLeast(1)),
    line: choiceOption(values, 'apache', null, APACHE_LINES),
  }),
)

buildIfStale()
process.exit(process.env['TSKEEPER_OWN_NETWORK'] === undefined ? restartInOwnNetwork() : await main())

/** Sites listen on all addresses and on fixed ports. The PID namespace ends every server when the run ends. */
function restartInOwnNetwork(): number {
  const release = line === null ? null : fetchApacheRelease(line)
  if (release !== null && 'problem' in release) throw new Error(`Apache's release ${line} is not available: ${release.problem}`)
  if (release !== null) console.log(`Apache's release: ${release.version}`)
  const env = { ...process.env, TSKEEPER_OWN_NETWORK: '1', ...(release && { APACHE_CLASS_PATH: release.classPath }) }
  // A shell is process 1, because it reaps the servers that `zkServer.sh` detaches.
  const command = ['bash', '-c', '"$@"; exit', 'bash', process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  return (
    spawnSync('unshare', ['--net', '--pid', '--kill-child', '--mount-proc', ...command], { env, stdio: 'inherit' }).status ?? 1
  )
}

async function main(): Promise<number> {
  if (Object.keys(networkInterfaces()).length > 0) throw new Error('unset TSKEEPER_OWN_NETWORK: this is no new network namespace')
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-switch-'))
  execFileSync('ip', ['address', 'add', `${DUAL_HOST.ipv6}/128`, 'dev', 'lo'])
  // `--mount-proc` has given this process its own mounts.
  const hosts = join(directory, 'hosts')
  writeFileSync(
    hosts,
    `${readFileSync('/etc/hosts', 'utf8')}\n127.0.0.1 ${DUAL_HOST.name}\n${DUAL_HOST.ipv6} ${DUAL_HOST.name}\n`,
  )
  execFileSync('mount', ['--bind', hosts, '/etc/hosts'])
  let passedCount = 0
  let failedCount = 0
  let strays: string[]
  try {
    strays = await socketsBeyondIpv4(directory)
    console.log(
      strays.length === 0 ? 'ok   listenOnIPv4Only binds all ports to IPv4' : `FAIL listenOnIPv4Only: ${strays.join(' ')}`,
    )
    const stage = new Stage(directory, otherClassPath())
    for (let seed = firstSeed; seed < firstSeed + siteCount; seed++) {
      const site = drawSite(seed)
      const { verdicts, differences } = await trySwitch(stage, site, directory)
      console.log(`${differences?.length ? 'FAIL' : 'ok  '} site ${seed}: ${verdicts.join(' -> ')}`)
      if (differences !== null) passedCount++
      if (!differences?.length) continue
      failedCount++
      console.log(`${differences.join('\n')}\n${inspect(site, { breakLength: 130 })}`.replace(/^/gm, '       '))
    }
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
  console.log(`doctor passed ${passedCount} of ${siteCount} sites; ${failedCount} of those changed in a way that it did not name`)
  return passedCount > 0 && failedCount === 0 && strays.length === 0 ? 0 : 1
}

/** `differences` is null if `doctor` did not pass the site. */
async function trySwitch(
  stage: Stage,
  site: Site,
  directory: string,
): Promise<{ verdicts: string[]; differences: string[] | null }> {
  stage.create(site)
  const startedMs = Date.now()
  const apache = stage.startApache(site)
  const exited = once(apache, 'exit')
  await untilStarted(() => apache.exitCode !== null)
  if (apache.exitCode !== null) {
    const reason = /ERROR.*\n.*/.exec(readFileSync(join(stage.home, 'apache.out'), 'utf8'))?.[0].replace('\n', ' ')
    return { verdicts: [`no site, because Apache's server rejects it: ${reason}`], differences: null }
  }
  await populate()
  const before = await observe(directory, startedMs)
  const answers = [stage.askDoctor(site, apache.pid)]
  while (answers.length <= ADVICE_ROUNDS && answers.at(-1)?.status === 2) {
    followAdvice(site, answers.at(-1)?.output ?? '')
    stage.configure(site)
    answers.push(stage.askDoctor(site, apache.pid))
  }
  apache.kill()
  await exited
  before['audit log'] = `${hasAudited(directory, startedMs)}`
  const verdicts = answers.map(({ output }) => /^Verdict: ([^:,.]*(?::.{0,70})?)/m.exec(output)?.[1] ?? output)
  const { status, output = '' } = answers.at(-1) ?? {}
  if (status !== 0) return { verdicts, differences: null }
  return { verdicts, differences: await differencesAfterSwitch(stage, site, directory, before, output) }
}

async function differencesAfterSwitch(
  stage: Stage,
  site: Site,
  directory: string,
  before: Observations,
  doctorOutput: string,
): Promise<string[]> {
  const startedMs = Date.now()
  const start = stage.control(site, 'start')
  if (start.status !== 0) return [`our server does not start: ${start.output}`]
  await untilStarted()
  const after = await observe(directory, startedMs)
  stage.control(site, 'stop')
  await until(() => listeningPorts().length === 0, 'the end of our server')
  after['audit log'] = `${hasAudited(directory, startedMs)}`
  return Object.keys({ ...before, ...after })
    .filter((key) => before[key] !== after[key])
    .filter((key) => !NAMED.some(([observation, note]) => observation.test(key) && note.test(doctorOutput)))
    .map((key) => `${key}: ${before[key] ?? 'no'} before, ${after[key] ?? 'no'} after`)
}

/** Both servers open the admin port before they serve clients. */
function untilStarted(hasExited: () => boolean = () => false): Promise<void> {
  const isServing = async (): Promise<boolean> =>
    /^Mode: (?!read-only)/m.test(await fourLetterWord(CLIENT_PORT, 'srvr', 2000).catch(() => ''))
  return until(async () => hasExited() || (await isServing()), 'the start of a server', START_TIMEOUT_MS)
}
