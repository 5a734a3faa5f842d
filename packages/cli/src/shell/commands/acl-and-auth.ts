// getAcl, setAcl, addauth and whoami.

import { isZooKeeperError } from '@tskeeper/client'
import { untrustedTextFormatter } from '../../command/environment.ts'
import { refuseInvalidUtf8 } from '../../command/shell-error.ts'
import { withPin } from '../../subtree/pin-options.ts'
import { aclLines } from '../../text/acl-text.ts'
import { aclJson, statJson } from '../../text/json-values.ts'
import { statLines } from '../../text/stat-text.ts'
import { maxArgumentsWithAclCheck, readAclArgument, SuperfluousWordsError } from '../argument-count.ts'
import type {
  CommandContext,
  CommandInvocation,
  CommandResult,
  ReadCommand,
  ReadCommandContext,
  ShellCommand,
} from '../command.ts'
import { applyRecursiveChange } from '../subtree/recursive-change.ts'

export const getAclCommand: ReadCommand = {
  name: 'getAcl',
  synopsis: '[-s] path',
  purpose: 'Prints the ACL of a node.',
  options: [{ name: 's', help: 'also prints the Stat' }],
  wordsMin: 1,
  run: getAcl,
}

export const setAclCommand: ShellCommand = {
  name: 'setAcl',
  synopsis: '[-s] [-v version] [-R] path acl',
  purpose: 'Sets the ACL of a node, or with -R of its whole subtree.',
  options: [
    { name: 's', help: 'also prints the Stat' },
    { name: 'v', value: 'version', help: 'fails unless the ACL has this version (aclVersion)' },
    { name: 'R', help: 'sets the ACL of all descendants, too' },
  ],
  wordsMin: 2,
  check: maxArgumentsWithAclCheck(2),
  run: setAcl,
}

export const addAuthCommand: ShellCommand = {
  name: 'addauth',
  synopsis: 'scheme auth',
  purpose: 'Adds an identity to the session, such as `addauth digest user:password`.',
  options: [],
  wordsMin: 2,
  check: checkAddAuth,
  run: addAuth,
}

export const whoAmICommand: ShellCommand = {
  name: 'whoami',
  synopsis: '',
  purpose: 'Prints the identities of the session.',
  options: [],
  wordsMin: 0,
  run: whoAmI,
}

async function getAcl(call: CommandInvocation, context: ReadCommandContext): Promise<CommandResult> {
  const { acl, stat } = await context.client.getAcl(call.path, context.operation)
  return {
    out: [...aclLines(acl).map(untrustedTextFormatter(context.environment)), ...(call.has('s') ? statLines(stat) : [])],
    json: { path: call.path, acl: aclJson(acl), stat: statJson(stat) },
  }
}

async function setAcl(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const { path } = call
  const acl = readAclArgument(call.words[1] ?? '', context, 'Acl is not valid : null')
  const version = call.int('v') ?? -1
  if (!call.has('R')) {
    const stat = await context.client.setAcl(path, acl, { ...context.operation, ...withPin(context), version })
    return { out: call.has('s') ? statLines(stat) : [], json: { path, stat: statJson(stat) } }
  }
  const changed = await applyRecursiveChange(path, context, 'changed the ACLs of', (paths) => ({
    steps: paths.map((each) => ({ type: 'set-acl', path: each, acl, version, isNamed: each === path })),
    nextStep: `run it again${call.has('v') ? ' without -v' : ''}. That needs the permissions read and admin in the new ACL, too`,
  }))
  return { json: { path, changed } }
}

/** The error messages omit the arguments, which may be parts of a password. */
function checkAddAuth({ words }: CommandInvocation): void {
  if (words.length > 2)
    throw new SuperfluousWordsError(`addauth takes 2 words, not ${words.length}: a password with spaces needs quotes`)
  refuseInvalidUtf8(words[1] ?? '', 'The login')
}

async function addAuth(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const [scheme = '', auth = ''] = call.words
  try {
    await context.addAuth({ scheme, auth })
    return { json: { scheme } }
  } catch (error) {
    // In text mode, the session's AuthFailed event already reports this failure.
    if (!isZooKeeperError(error, 'AUTH_FAILED')) throw error
    return { json: { error: { code: error.code, message: error.message, path: null } }, exitCode: 1 }
  }
}

async function whoAmI(_call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const identities = await context.client.whoAmI(context.operation)
  return {
    out: ['Auth scheme: User', ...identities.map(({ scheme, id }) => `${scheme}: ${id}`)],
    json: { identities: identities.map(({ scheme, id }) => ({ scheme, id })) },
  }
}
