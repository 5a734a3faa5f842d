// `tskeeper doctor`: checks an ensemble and explains its problems.

import { resolve } from 'node:path'
import { isAnyAddress, serverNames } from '@tskeeper/server/tools'
import { adminAddress } from '../admin-client.ts'
import { CommandError } from '../command-error.ts'
import { type CommandLine, listItems, readCommandLine } from '../command-line.ts'
import type { Environment } from '../environment.ts'
import { askEnsemble } from './ask-ensemble.ts'
import { securityChecks } from './checks/security.ts'
import { CHECKS } from './checks.ts'
import { diagnosed, type EnsembleFacts } from './facts.ts'
import type { Finding, Severity } from './finding.ts'
import { examineKeytabs } from './keytabs.ts'
import { type HostPort, type KnownPlace, type Place, placesOf } from './member-places.ts'
import { examineOwnName, type OwnFile, readOwnFile, usualConfigPath } from './own-file.ts'

const EXIT_CODES: Readonly<Record<Severity, number>> = { error: 2, warning: 1, note: 0 }
/** The exit code if no check could run, for example because of invalid arguments. */
const EXIT_UNKNOWN = 3

const CLIENT_PORT = 2181

const SYNTAX = {
  command: 'tskeeper doctor',
  operands: '[HOST:PORT,...]',
  description:
    'Checks an ensemble, and explains each problem and its remedy. It changes nothing, and contacts only the members and, to check a local keytab, the KDC.\n' +
    'HOST:PORT is the client port of a member (default port: 2181). One member is enough to find the others. ' +
    "Without any, the members are taken from this machine's zoo.cfg.\n" +
    'Exit code: 0 if all checks pass, 1 for warnings, 2 for errors, 3 if the checks could not run.',
  options: {
    admin: {
      value: 'HOST:ADMINPORT,...',
      multiple: true,
      help:
        'the admin ports of the members; https://HOST:PORT for HTTPS (default: port 8080, or the client port plus 5899 ' +
        'if several members share a machine)',
    },
    config: { value: 'FILE', help: 'also check this local configuration file' },
    security: { help: 'also list the open items of the security checklist' },
    json: { help: 'print the findings as JSON' },
  },
} as const

type DoctorArguments = CommandLine<typeof SYNTAX>

interface Examination {
  readonly facts: EnsembleFacts
  /** The problems of the local server's keytabs. Null if that server does not use Kerberos. */
  readonly keytabs: readonly Finding[] | null
  /** The problems of the name in the local server's certificate for other members. Null if it was not checked. */
  readonly ownName: readonly Finding[] | null
}

export async function runDoctor(args: readonly string[], environment: Environment): Promise<number> {
  try {
    const given = readCommandLine(SYNTAX, args, environment)
    return given === null ? 0 : report(await examine(given, environment), given, environment)
  } catch (error) {
    if (!(error instanceof CommandError)) throw error
    environment.error(`${error.message}\n`)
    return EXIT_UNKNOWN
  }
}

async function examine({ values, positionals }: DoctorArguments, environment: Environment): Promise<Examination> {
  const servers = listItems(positionals).map(clientAddress)
  if (servers.length > 0 && values.admin !== undefined)
    throw new CommandError('Name the members by their client ports or by their admin ports, not by both')
  const admins = values.admin === undefined ? null : listItems(values.admin).map((text) => adminAddress(text, '--admin'))
  const configPath = values.config === undefined ? null : resolve(environment.workingDirectory, values.config)
  const isNamed = servers.length > 0 || admins !== null
  const path = configPath ?? (isNamed ? null : usualConfigPath(environment))
  const own = path === null ? null : readOwnFile(path, environment)
  const named = admins?.map((admin): Place => ({ id: null, client: null, admin })) ?? placesOf(servers)
  const asked = await askEnsemble({
    places: isNamed ? named : [ownPlace(own)],
    membership: own?.facts.membership ?? null,
    known: own === null ? [] : knownFrom(own),
    areAdminsNamed: admins !== null,
  })
  const keytabs = own?.config ? await examineKeytabs(own.config, environment) : null
  const ownName = own?.config ? await examineOwnName(own.config) : null
  return { facts: { ...asked, file: own?.facts ?? null }, keytabs, ownName }
}

/** The addresses of the server in the local configuration file. */
function ownPlace(own: OwnFile | null): Place {
  if (own === null)
    throw new CommandError(
      'No ensemble was given. Name a member, as in tskeeper doctor zk1.example.org:2181, or a file with --config',
    )
  const { facts, config } = own
  if (config === null) throw new CommandError(`A server cannot start with ${facts.path}: ${facts.error}`)
  const { clientPort: port, admin } = config
  const host = config.clientPortAddress || 'localhost'
  return {
    id: facts.membership === null ? null : facts.myId,
    client: port === null ? null : { host, port },
    admin: admin.isEnabled
      ? adminAddress(`${isAnyAddress(admin.address) ? 'localhost' : admin.address}:${admin.port}`, 'admin.serverPort')
      : null,
  }
}

function knownFrom({ facts, config }: OwnFile): readonly KnownPlace[] {
  const { membership, myId } = facts
  const member = myId === null ? undefined : membership?.members.get(myId)
  const host = member?.addresses[0]?.host
  const clientPort = config?.clientPort ?? member?.client?.port
  if (config === null || clientPort === undefined || myId === null || host === undefined) return []
  return [{ id: myId, host, clientPort, adminPort: config.admin.isEnabled ? config.admin.port : null }]
}

function report({ facts, keytabs, ownName }: Examination, { values }: DoctorArguments, environment: Environment): number {
  const { json: isJson, security: checksSecurity } = values
  const isExamined = diagnosed(facts).length > 0
  const checks = [
    ...CHECKS,
    ...(keytabs === null ? [] : [{ name: 'keytabs', needsDiagnosis: false, run: () => keytabs }]),
    ...(ownName === null ? [] : [{ name: 'name in the certificate', needsDiagnosis: false, run: () => ownName }]),
    ...(checksSecurity ? securityChecks(facts) : []),
  ]
  const results = checks
    .filter(({ needsDiagnosis }) => isExamined || !needsDiagnosis)
    .map(({ name, run }) => ({
      name,
      findings: run(facts),
    }))
  const order: readonly Severity[] = ['error', 'warning', 'note']
  const findings = results
    .flatMap(({ name, findings: found }) => found.map((finding): Finding & { check: string } => ({ check: name, ...finding })))
    .toSorted((left, right) => order.indexOf(left.severity) - order.indexOf(right.severity))
  const passed = results.filter(({ findings: found }) => found.length === 0).map(({ name }) => name)
  const members = facts.members.map(({ id, address, diagnosis }) => ({ id, address, isExamined: diagnosis !== null }))
  environment.out(isJson ? `${JSON.stringify({ members, findings, passed }, null, 2)}\n` : reportText(facts, findings, passed))
  if (!isJson && !checksSecurity) environment.out('\nSecurity was not checked: add --security.\n')
  return Math.max(0, ...findings.map(({ severity }) => EXIT_CODES[severity]))
}

/** Parses `host`, `host:port` or `[address]:port`. */
function clientAddress(text: string): HostPort {
  const [, inBrackets, name, portText] = /^(?:\[([^\]]+)\]|([^[\]:/\s]+))(?::(\d+))?$/.exec(text) ?? []
  const host = inBrackets ?? name
  const port = portText === undefined ? CLIENT_PORT : Number(portText)
  if (host === undefined || port < 1 || port > 65_535) {
    throw new CommandError(`A server must be a host and its client port, as in zk1.example.org:2181, not ${text}`)
  }
  return { host, port }
}

/** The width of the column for the severity. */
const MARGIN = 9

/** Formats the findings as text, each with its consequence and remedy. */
function reportText(facts: EnsembleFacts, findings: readonly Finding[], passed: readonly string[]): string {
  const parts = findings.map(({ severity, problem, meaning, remedy }) =>
    [...block(severity, problem), ...block('', `Meaning: ${meaning}`), ...block('', `Next:    ${remedy}`), ''].join('\n'),
  )
  const fine = passed.length === 0 ? [] : [`${'ok'.padEnd(MARGIN)}${passed.join(', ')}`, '']
  return [`Asked: ${askedText(facts)}`, '', ...parts, ...fine].join('\n')
}

function askedText({ members }: EnsembleFacts): string {
  const ids = members.flatMap(({ id }) => (id === null ? [] : [id]))
  const names = members.flatMap(({ id, name }) => (id === null ? [name] : []))
  return [...(ids.length === 0 ? [] : [serverNames(ids)]), ...names].join(', ')
}

function block(label: string, text: string): string[] {
  return text.split('\n').map((line, index) => `${(index === 0 ? label : '').padEnd(MARGIN)}${line}`)
}
