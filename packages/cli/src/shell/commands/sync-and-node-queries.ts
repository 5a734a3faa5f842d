// sync, getEphemerals and getAllChildrenNumber.

import { isZooKeeperError } from '@tskeeper/client'
import {
  bracketedListText,
  type CommandContext,
  type CommandInvocation,
  type CommandResult,
  type ShellCommand,
} from '../command.ts'

/** The same timeout as in Apache's shell. */
const SYNC_TIMEOUT_MS = 30_000

export const syncCommand: ShellCommand = {
  name: 'sync',
  synopsis: 'path',
  purpose: 'Waits until this server has applied all earlier writes, so that later reads see them.',
  options: [],
  wordsMin: 1,
  run: sync,
}

export const getEphemeralsCommand: ShellCommand = {
  name: 'getEphemerals',
  synopsis: 'path',
  purpose: 'Lists the ephemeral nodes of this session, or those whose paths begin with the given prefix.',
  options: [],
  wordsMin: 0,
  run: getEphemerals,
}

export const getAllChildrenNumberCommand: ShellCommand = {
  name: 'getAllChildrenNumber',
  synopsis: 'path',
  purpose: 'Counts the descendants of a node.',
  options: [],
  wordsMin: 1,
  run: getAllChildrenNumber,
}

async function sync(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const { path } = call
  try {
    await context.client.sync(path, { ...context.operation, deadlineMs: SYNC_TIMEOUT_MS })
    return { out: ['Sync is OK'], json: { path } }
  } catch (error) {
    if (!isZooKeeperError(error) || error.wireCode === null || error.category === 'usage') throw error
    return {
      out: [`Sync has failed. rc=${error.wireCode}`],
      json: { error: { code: error.code, message: error.message, path } },
      exitCode: 1,
    }
  }
}

async function getEphemerals(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const paths = await context.client.getEphemerals(call.words.length === 0 ? '/' : call.path, context.operation)
  return { out: [bracketedListText(paths)], json: { paths } }
}

async function getAllChildrenNumber(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const count = await context.client.getAllChildrenNumber(call.path, context.operation)
  return { out: [String(count)], json: { path: call.path, count } }
}
