// config and reconfig, which show and change the membership of the ensemble.

import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { decodeText, type ReconfigOptions } from '@tskeeper/client'
import { decodeProperties } from '@tskeeper/server/internal/config/index'
import { ShellError } from '../../command/shell-error.ts'
import { toShellErrorAtPath } from '../../text/error-text.ts'
import { statJson } from '../../text/json-values.ts'
import { statLines } from '../../text/stat-text.ts'
import type { CommandContext, CommandInvocation, CommandResult, ShellCommand } from '../command.ts'

const NEEDED_LOGIN =
  'reconfig needs the login of the super user (DigestAuthenticationProvider.superDigest in zoo.cfg), or of a user who may write ' +
  "/zookeeper/config. Log in with addauth digest super:PASSWORD, or set TSKEEPER_AUTH='digest super:PASSWORD'"

export const configCommand: ShellCommand = {
  name: 'config',
  synopsis: '[-c] [-w] [-s]',
  purpose: 'Prints the members of the ensemble; with -c the version and the addresses for clients.',
  options: [
    { name: 's', help: 'also prints the Stat' },
    { name: 'w', help: 'reports the next change of the members' },
    { name: 'c', help: 'prints only the version and a connect string' },
  ],
  wordsMin: 0,
  run: config,
}

export const reconfigCommand: ShellCommand = {
  name: 'reconfig',
  synopsis:
    '[-s] [-v version] [[-file path] | [-members serverID=host:port1:port2;port3[,...]*]] | ' +
    '[-add serverId=host:port1:port2;port3[,...]]* [-remove serverId[,...]*]',
  purpose: 'Changes the members of the ensemble while it runs.',
  options: [
    { name: 's', help: 'also prints the Stat' },
    { name: 'v', value: 'version', help: 'required current config version, hexadecimal' },
    { name: 'file', value: 'path', help: 'path of config file to parse for membership' },
    { name: 'members', value: 'servers', help: 'comma-separated list of config strings for non-incremental reconfig' },
    { name: 'add', value: 'servers', help: 'comma-separated list of config strings of servers to add' },
    { name: 'remove', value: 'ids', help: 'comma-separated list of server ids to remove' },
  ],
  wordsMin: 0,
  run: reconfig,
}

async function config(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const options = call.has('w') ? { ...context.operation, watch: context.watcher } : context.operation
  const value = await context.client.getConfig(options)
  const text = decodeText(value.data)
  const lines = call.has('c') ? [versionAndClientAddressesText(text)] : text.split('\n')
  return {
    out: [...lines, ...(call.has('s') ? statLines(value.stat) : [])],
    json: { config: text, stat: statJson(value.stat) },
  }
}

/** Formats the version and the members' client addresses: `100000000 ,127.0.0.1:2181`. A missing address is left empty. */
export function versionAndClientAddressesText(text: string): string {
  let version = ''
  const addresses: string[] = []
  for (const line of text.split('\n')) {
    const [key = '', ...rest] = line.split('=')
    const value = rest.join('=')
    if (key.startsWith('server.')) addresses.push(value.split(';')[1] ?? '')
    else if (key === 'version') version = value
  }
  return `${version} ${addresses.join(',')}`
}

async function reconfig(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const change = readChange(call, context)
  const fromVersion = configVersion(call)
  try {
    const value = await context.client.reconfig({ ...change, ...context.operation, fromVersion })
    const text = decodeText(value.data)
    return {
      out: ['Committed new configuration:', ...text.split('\n'), ...(call.has('s') ? statLines(value.stat) : [])],
      json: { config: text, stat: statJson(value.stat) },
    }
  } catch (error) {
    // Apache's messages for reconfig have no path, and scripts match them.
    const failure = toShellErrorAtPath(error, '')
    if (failure.code !== 'NO_AUTH') throw failure
    throw new ShellError(failure.message, { code: failure.code, path: failure.path, remedy: NEEDED_LOGIN, cause: error })
  }
}

function configVersion(call: CommandInvocation): bigint {
  const text = call.value('v')
  if (text === null) return -1n
  if (!/^[0-9a-fA-F]{1,16}$/.test(text)) throw new ShellError('-v must be followed by a long (configuration version)')
  return BigInt.asIntN(64, BigInt(`0x${text}`))
}

type Change = Pick<ReconfigOptions, 'joining' | 'leaving' | 'members'> & ReconfigOptions

function readChange(call: CommandInvocation, context: CommandContext): Change {
  const [file, members, add, remove] = ['file', 'members', 'add', 'remove'].map((name) => call.value(name))
  const isComplete = file !== null || members !== null
  const isIncremental = add !== null || remove !== null
  if (!isComplete && !isIncremental) throw call.usage()
  configVersion(call)
  if (isComplete && isIncremental) {
    throw new ShellError(
      "Can't use -file or -members together with -add or -remove " +
        '(mixing incremental and non-incremental modes is not allowed)',
    )
  }
  if (file !== null && members !== null)
    throw new ShellError("Can't use -file and -members together (conflicting non-incremental modes)")
  if (typeof file === 'string') return { members: readMembers(file, context) }
  if (typeof members === 'string') return { members: members.split(',').map(withKey) }
  return {
    ...(typeof add === 'string' ? { joining: add.split(',').map(withKey) } : {}),
    ...(typeof remove === 'string' ? { leaving: remove.split(',') } : {}),
  }
}

/** Both `5=host:...` and `server.5=host:...` are accepted. */
function withKey(member: string): string {
  const trimmed = member.trim()
  return trimmed.startsWith('server.') ? trimmed : `server.${trimmed}`
}

function readMembers(file: string, context: CommandContext): string[] {
  let bytes: Uint8Array
  try {
    bytes = readFileSync(resolve(context.environment.workingDirectory, file))
  } catch (error) {
    const reason =
      error instanceof Error && 'code' in error && error.code === 'ENOENT' ? 'No such file or directory' : String(error)
    throw new ShellError(`Error processing ${file}${file} (${reason})`, { code: 'NO_FILE', cause: error })
  }
  const members: string[] = []
  for (const [index, written] of decodeProperties(bytes, file).text.split('\n').entries()) {
    const line = written.trim()
    const location = `${file}, line ${index + 1}`
    if (line.startsWith('server.')) members.push(line)
    // The file may be a whole zoo.cfg, so lines with other keys are ignored. A misspelt `server.N` key is an error, because
    // ignoring it would remove that member.
    else if (resemblesMember(line))
      throw new ShellError(`${location}: the line of a member starts with server.<id>=. Nothing was changed`)
    else if (/^(?:group|weight)\./.test(line)) context.warn(`${location} has no effect: only the server.<id> lines are sent`)
  }
  return members
}

/**
 * Whether the line looks like a mistyped `server.N` line. It does if other text precedes such a key, or if it has two ports and
 * is neither a comment nor another setting.
 */
function resemblesMember(line: string): boolean {
  if (/^(?:[#!;]|\/\/)/.test(line)) return false
  if (/\bserver\.\d+["']?\s*=/i.test(line)) return true
  const isSetting = /^(?!server\.)(?:4lw|[a-z])[\w.]*[a-z](?:[=\s]|:\s)/i.test(line)
  return !isSetting && /:\d+:\d+(?![\w.])/.test(line)
}
