// `tskeeper why`: explains who last changed a node, or why it was deleted.

import { type StoryPiece, storyPieces } from '@tskeeper/history/explanation-text'
import type { NodeExplanation } from '@tskeeper/history/node-explanation'
import { CommandError } from '../command/command-error.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { exactDurationText, POINT_IN_TIME_HELP, parsePointInTime, timeText } from '../text/time-arguments.ts'
import { explanationJson } from './history-json.ts'
import { HISTORY_LOCATION_OPTIONS, locateHistory, singlePathArgument } from './history-location.ts'
import { queryHistory, revealsLogGap } from './query-history.ts'

/** The exit code if relevant transactions are missing from the logs. */
const EXIT_INCOMPLETE = 3

const SYNTAX = {
  command: 'tskeeper why',
  operands: 'PATH',
  description:
    'Explains why a node was deleted, or which client last changed it. The exit code is 3 if the logs lack transactions ' +
    `that the answer needs.\nMOMENT is ${POINT_IN_TIME_HELP}.`,
  options: {
    at: { value: 'MOMENT', help: 'explain the state at this moment (default: now)' },
    json: { help: 'print the explanation, the last change and its session as JSON' },
    ...HISTORY_LOCATION_OPTIONS,
  },
  hasLongOptionsOnly: true,
} as const

export async function runWhy(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const typed = singlePathArgument(given.positionals, SYNTAX)
  const { at } = given.values
  const until = at === undefined ? null : parsePointInTime('--at', at, Date.now(), (line) => environment.error(line))
  const { place: location, path } = await locateHistory(given.values, typed, environment)
  let exitCode = 0
  for await (const item of queryHistory(location, { ask: 'story', path, until }, environment)) {
    if (item.item === 'denied') throw new CommandError(`You may not read ${path}`)
    if (item.item === 'story')
      environment.out(given.values.json ? explanationJson(item.story, explanationText(item.story)) : explanationText(item.story))
    if (revealsLogGap(item)) exitCode = EXIT_INCOMPLETE
  }
  return exitCode
}

/** Formats the explanation for a node, with times in the local time zone. */
export function explanationText(explanation: NodeExplanation): string {
  return storyPieces(explanation).map(pieceText).join('')
}

function pieceText(piece: StoryPiece): string {
  if (typeof piece === 'string') return piece
  return 'timeMs' in piece ? timeText(piece.timeMs) : exactDurationText(piece.durationMs)
}
