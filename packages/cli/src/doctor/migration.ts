// `tskeeper doctor --pid`: finds what would change if tskeeper replaced a running Apache server. Any value of that process may be a
// secret, so the findings have only names.

import { resolve } from 'node:path'
import { messageOf } from '@tskeeper/protocol/basics'
import { entryOfFileKey, entryOfProperty, mergeSettings, type ServerConfig } from '@tskeeper/server/internal/config/index'
import type { Environment } from '../command/environment.ts'
import { readOwnFile } from '../connect/own-file.ts'
import { isLoopbackHost } from '../init/init-members.ts'
import { type Flags, isServerFlag, keyOfFlag, readServerSettings } from '../init/server-settings.ts'
import { OPENING, type Settings } from '../init/settings.ts'
import { type ApacheProcess, readApacheProcess } from './apache-process.ts'
import { type Finding, finding, unchecked } from './finding.ts'
import { examineKeytabs } from './keytabs.ts'
import { examineAdminCommands, examineFlags, examineOwnName, examineStart, readStartFlags } from './next-start.ts'

const CHANGE = 'The server would behave differently after the switch.'
const lost = finding('error', CHANGE, "Give it Apache's value in the file, or in SERVER_JVMFLAGS in zookeeper-env.sh next to it.")
const blocking = finding('error', 'tskeeper cannot replace this server yet.', 'Correct this before the switch.')
const remark = finding('note', 'This does not prevent the switch.', 'Check that you intend it.')

/** Only errors stand in the way of the switch. */
export async function examineMigration(path: string, pid: string, environment: Environment): Promise<Finding[]> {
  const flags = readStartFlags(path, environment)
  const { config, facts } = readOwnFile(path, environment, flags.properties)
  const findings = examineFlags(flags)
  try {
    const apache = readApacheProcess(pid)
    const ours = readServerSettings(path, flags.properties)
    const theirs = settingsOf(apache, flags)
    findings.push(...compareSettings(apache, theirs, ours, environment.workingDirectory))
    if (config !== null) findings.push(...compareDefaults(apache, config, new Map([...theirs, ...ours])))
    // The start knows which of the flags that it ignores are protections, such as the JVM's trust store.
    const ignored = [...apache.properties].filter(([name]) => !isEffective(entryOfProperty(name)))
    const { error } = readOwnFile(path, environment, new Map([...ignored, ...flags.properties])).facts
    if (facts.error === null && error !== null) findings.push(blocking(`Apache's flag ${error}`))
    const names = ignored.flatMap(([name]) => (isServerFlag(name) ? `-D${name}` : []))
    if (names.length > 0) findings.push(remark(`tskeeper has no use for ${names.join(', ')}.`))
  } catch (error) {
    const remedy = "Name the Java process of Apache's server, and run the command as its user. Or compare the flags by hand."
    findings.push(unchecked(`Cannot compare with process ${pid}: ${messageOf(error)}`, remedy))
  }
  if (facts.error !== null) findings.push(blocking(`A server cannot start with ${path}: ${facts.error}`))
  if (config === null) return findings
  const keytabs = await examineKeytabs(config, environment)
  return [
    ...findings,
    ...(keytabs ?? []),
    ...((await examineOwnName(config)) ?? []).map((each): Finding => ({ ...each, severity: 'error' })),
    ...(await examineStart(config, flags, keytabs)),
    ...examineAdminCommands(config),
    // The comparison covers overridden flags, without their values.
    ...facts.warnings.filter((warning) => !warning.includes(' wins over ')).map(remark),
  ]
}

function isEffective(entry: ReturnType<typeof entryOfFileKey>): boolean {
  return entry !== null && entry.status !== 'no effect'
}

function settingsOf({ properties, file, isFileNewer }: ApacheProcess, flags: Flags): Settings {
  const own = [...properties].filter(([name]) => isServerFlag(name))
  // Apache's file overrides only flags with the prefix. And a line in a newer file may be a wrong copy of the flag.
  const winning = own.filter(
    ([name, value]) => !name.startsWith('zookeeper.') || (isFileNewer && flags.properties.get(name) !== value),
  )
  return new Map([...mergeSettings(file, own), ...mergeSettings([], winning)])
}

function compareSettings(apache: ApacheProcess, theirs: Settings, ours: Settings, workingDirectory: string): Finding[] {
  return [...new Set([...theirs.keys(), ...ours.keys()])].flatMap((key) => {
    const entry = entryOfFileKey(key)
    const valueIn = (settings: Settings, directory: string): string => {
      const text = (settings.get(key) ?? entry?.defaultText ?? '').trim()
      if (entry?.type === 'boolean') return text.toLowerCase()
      return entry?.type === 'path' && text !== '' ? resolve(directory, text.replace(/^=?(file:)?/, '')) : text
    }
    if (!isEffective(entry) || valueIn(theirs, apache.workingDirectory) === valueIn(ours, workingDirectory)) return []
    if (!theirs.has(key)) {
      const isOpening = OPENING.test(key) || key.endsWith('.clientAuth')
      const remedy = 'Remove it, or add it after the switch.'
      return (isOpening ? finding('error', 'That may open access.', remedy) : remark)(`Only tskeeper would get ${key}.`)
    }
    const flag = [...apache.properties.keys()].find((name) => keyOfFlag(name) === key)
    const name = flag === undefined ? `the line ${key}` : `-D${flag}`
    if (ours.get(key) === theirs.get(key))
      return blocking(`The path in ${name} depends on the working directory: make it absolute.`)
    return lost(ours.has(key) ? `tskeeper would get ${name} with another value.` : `tskeeper would not get ${name}.`)
  })
}

/** The defaults that admit more than those of Apache's release. A setting in `given` is the operator's decision. */
function compareDefaults(
  { release, listeningPorts }: ApacheProcess,
  { admin, peerTls, sasl }: ServerConfig,
  given: Settings,
): Finding[] {
  const [major, minor = 0, patch = 0] = (release ?? '').split('.').map(Number)
  if (major !== 3 || minor > 10) {
    const problem =
      release === null ? 'Cannot tell the release from the names of the jars.' : `The defaults of ${release} are unknown.`
    return [unchecked(problem, 'Compare the defaults by hand: see docs/operating/migration.md.')]
  }
  if (minor < 8) return [blocking(`Apache's server is ${release}: upgrade it to 3.8 or later.`)]
  // Apache's server goes on without its admin port if it cannot start Jetty, so the release alone does not tell.
  const hadAdminPort = minor < 10 && (admin.port === 0 || listeningPorts.includes(admin.port))
  const defaults: [key: string, applies: boolean, meaning: string][] = [
    ['admin.enableServer', admin.isEnabled && !hadAdminPort, 'The admin port opens.'],
    ['admin.snapshot.enabled', admin.isEnabled && minor === 8, 'If the root is open, any login can download all data.'],
    ['admin.restore.enabled', admin.isEnabled && minor === 8, 'If the root is open, any login can replace all data.'],
    ['ssl.quorum.allowReverseDnsLookup', peerTls !== null && minor === 10, "Reverse DNS can vouch for a member's certificate."],
  ]
  const findings = defaults
    .filter(([key, applies]) => applies && !given.has(key))
    .map(
      ([key, , meaning]): Finding => ({
        severity: key.startsWith('admin.') && isLoopbackHost(admin.address) ? 'note' : 'error',
        problem: `${key} is on by default in tskeeper, but not in this server of Apache's ${release}.`,
        meaning,
        remedy: `Add ${key}=false to the file, or set it to true if you want that.`,
      }),
    )
  const isFips = (minor === 10 || (minor === 9 && patch >= 6)) && given.get('fips-mode') !== 'false'
  if (isFips && sasl.loginFile !== null)
    findings.push(
      remark(`tskeeper accepts any DIGEST-MD5 users of the JAAS file, whom fips-mode rejects in Apache's ${release}.`),
    )
  return findings
}
