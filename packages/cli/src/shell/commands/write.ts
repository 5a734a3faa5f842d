// set and delete.

import { readText } from '@tskeeper/storage/disk/text-file'
import { refuseInvalidUtf8, ShellError } from '../../command/shell-error.ts'
import { isBase64, statJson } from '../../text/json-values.ts'
import { statLines } from '../../text/stat-text.ts'
import { maxArgumentsCheck, SuperfluousWordsError } from '../argument-count.ts'
import type { CommandInvocation, CommandResult, SessionCommand, SessionCommandContext } from '../command.ts'
import { DATA_FILE_OPTION, readDataArgument, STANDARD_INPUT } from '../input.ts'

const DISPLAYED_LENGTH_MAX = 16

export const setCommand: SessionCommand = {
  name: 'set',
  synopsis: 'path data [-s] [-v version] [-b]',
  purpose: 'Sets the data of a node.',
  options: [
    { name: 's', help: 'Print znode stats additionally' },
    { name: 'v', value: 'version', help: 'Set with an expected version' },
    { name: 'b', help: 'Supply data in base64 format' },
    DATA_FILE_OPTION,
  ],
  wordsMin: 1,
  textWord: 1,
  textOption: DATA_FILE_OPTION.name,
  hasOptionTable: true,
  check: checkSet,
  run: set,
}

export const deleteCommand: SessionCommand = {
  name: 'delete',
  synopsis: '[-v version] path',
  purpose: 'Deletes a node that has no children.',
  options: [{ name: 'v', value: 'version', help: 'fails unless the node has this version' }],
  wordsMin: 1,
  check: maxArgumentsCheck(2),
  run: remove,
}

function checkSet(call: CommandInvocation): void {
  const [, data, ...more] = call.words
  if (call.has(DATA_FILE_OPTION.name)) maxArgumentsCheck(1)(call)
  else if (data === undefined) throw call.usage()
  refuseInvalidUtf8(data ?? '', 'The data')
  const [version] = more
  if (version === undefined) return
  const text = [data, ...more].join(' ')
  // The shell has no escapes, so suggest the kind of quote that the text does not contain.
  const quote = text.includes('"') ? "'" : '"'
  const isVersion = more.length === 1 && /^-?\d+$/.test(version)
  const advice = isVersion ? `For version ${version} put -v ${version} before the path. ` : ''
  throw new SuperfluousWordsError(
    `set takes one word of data, not ${more.length + 1}: ${text}. Nothing was changed. ${advice}Data with spaces needs quotes: ${quote}${text}${quote}`,
  )
}

async function set(call: CommandInvocation, context: SessionCommandContext): Promise<CommandResult> {
  const data = (await readDataArgument(call, call.words[1], context)) ?? ''
  // A failed program in a pipeline must not erase the node's data.
  if (data.length === 0 && call.value(DATA_FILE_OPTION.name) === STANDARD_INPUT)
    throw new ShellError("Standard input is empty, so nothing was changed. For empty data, pass '' instead of -")
  const bytes = call.has('b')
    ? decodeBase64(typeof data === 'string' ? data : readText(data, call.value(DATA_FILE_OPTION.name) ?? '').trim())
    : data
  const version = call.int('v') ?? -1
  const stat = await context.client.set(call.path, bytes, { ...context.operation, version })
  return { out: call.has('s') ? statLines(stat) : [], json: { path: call.path, stat: statJson(stat) } }
}

function decodeBase64(lines: string): Uint8Array {
  // Remove the line breaks that the `base64` tool inserts. The error message omits long data, which could be a secret key.
  const text = lines.replace(/[\r\n]/g, '')
  const subject = text.length > DISPLAYED_LENGTH_MAX ? 'The data' : text
  if (!isBase64(text)) throw new ShellError(`${subject} is not base64: groups of four of A-Z, a-z, 0-9, + and /, padded with =`)
  return new Uint8Array(Buffer.from(text, 'base64'))
}

async function remove(call: CommandInvocation, context: SessionCommandContext): Promise<CommandResult> {
  const [, versionWord] = call.words
  let version = call.int('v') ?? -1
  if (versionWord !== undefined) {
    context.warn("'delete path [version]' has been deprecated. Please use 'delete [-v version] path' instead.")
    version = call.intOf(versionWord)
  }
  await context.client.delete(call.path, { ...context.operation, version })
  return { json: { path: call.path } }
}
