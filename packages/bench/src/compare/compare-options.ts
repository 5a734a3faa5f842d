import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  integerAtLeast,
  numberAtLeast,
  numberOption,
  type OptionValues,
  parseCommandLine,
  parseRegexOption,
  textOption,
} from '@tskeeper/harness/command-line'

/** The options of `npm run bench -- compare`: the two servers to compare, and the number and length of the runs. */
export interface CompareOptions {
  readonly a: string
  readonly b: string
  readonly apacheHeapMb: number | null
  readonly only: RegExp | null
  /** The number of A/B measurements of each row after each server start. */
  readonly repeats: number
  /** The number of times that the load tests run, each time on freshly started, empty servers. */
  readonly starts: number
  /** The tolerated regression of server B against server A, in percent. Null reports the performance goals instead of a verdict. */
  readonly maxLossPercent: number | null
  readonly lifeRepeats: number
  readonly durationS: number
  readonly warmupS: number
  readonly primeS: number
  readonly nodes: number
  readonly snapshotLoadS: number
  readonly isQuick: boolean
  /** The number of members in each ensemble; null to compare standalone servers. */
  readonly ensembleSize: number | null
  /** How often to kill a leader without a load. */
  readonly idleKills: number
  /** How often a leader and a follower are killed under load. */
  readonly loadedKills: number
  readonly directory: string
  /** This run created the directory and removes it at the end. */
  readonly isTemporary: boolean
  readonly outPath: string | null
  readonly markdownPath: string | null
  readonly isList: boolean
}

/** The text for `--help`. */
export const COMPARE_USAGE = `usage: npm run bench -- compare [options]

Runs two servers (or two ensembles) side by side on the loopback, loads them in turn, and prints their ratios with the goals.

  --ensemble N      compares ensembles of N servers, including their recovery from a killed member
  --only REGEX      rows whose name matches; --list prints the names
  --repeat N        pairs per row (5)
  --starts N        measures all pairs of the loads N times, each time with new servers (1)
  --max-loss P      exits with 2 if B is more than P percent worse than A in the median of a row, and worse in
                    three quarters of its pairs; prints these verdicts instead of the goals
  --duration S      of each measured interval (5), after --warmup S (2)
  --quick           runs everything once and briefly, to check the setup
  --nodes N         znodes of the rows about memory and starting (1000000; ensembles 100000)
  --a, --b TARGET   apache (--a; Debian's package), apache:DIRECTORY (a release's jars), ours (--b),
                    ours:DIRECTORY (another built checkout), or 'cmd:PROGRAM ARGUMENTS {cfg}';
                    twice the same target shows the noise of the method
  --apache-heap MB  the fixed size of Apache's heap (1024)
  --directory DIR   where the servers keep their data (the system's temporary directory)
  --out FILE        everything measured, as JSON
  --markdown FILE   puts the tables into this page, between its marks or at its end`

const FULL = {
  repeats: 5,
  lifeRepeats: 3,
  durationS: 5,
  warmupS: 2,
  primeS: 15,
  nodes: 1000000,
  snapshotLoadS: 20,
  idleKills: 10,
  loadedKills: 5,
}
const ENSEMBLE_NODES = 100000
const QUICK = {
  repeats: 1,
  lifeRepeats: 1,
  durationS: 1,
  warmupS: 0.5,
  primeS: 1,
  nodes: 50000,
  snapshotLoadS: 6,
  idleKills: 2,
  loadedKills: 1,
}

/** Parses the command line of the comparison; throws a `UsageError` that names the mistake. */
export function parseCompareOptions(argv: readonly string[]): CompareOptions {
  const values = parse(argv)
  const isQuick = values['quick'] === true
  const defaults = isQuick ? QUICK : FULL
  const only = textOption(values, 'only', null)
  const ensembleSize = numberOption(values, 'ensemble', null, { min: 3, max: 9, isInteger: true })
  const repeats = numberOption(values, 'repeat', defaults.repeats, integerAtLeast(1))
  return {
    a: textOption(values, 'a', 'apache'),
    b: textOption(values, 'b', 'ours'),
    apacheHeapMb: numberOption(values, 'apache-heap', null, integerAtLeast(16)),
    only: only === null ? null : parseRegexOption('--only', only),
    repeats,
    starts: numberOption(values, 'starts', 1, integerAtLeast(1)),
    maxLossPercent: numberOption(values, 'max-loss', null, { min: 0, max: 99, isInteger: false }),
    lifeRepeats: Math.min(repeats, defaults.lifeRepeats),
    durationS: numberOption(values, 'duration', defaults.durationS, numberAtLeast(0.1)),
    warmupS: numberOption(values, 'warmup', defaults.warmupS, numberAtLeast(0)),
    primeS: defaults.primeS,
    nodes: numberOption(values, 'nodes', ensembleSize === null ? defaults.nodes : ENSEMBLE_NODES, integerAtLeast(1000)),
    ensembleSize,
    idleKills: defaults.idleKills,
    loadedKills: defaults.loadedKills,
    snapshotLoadS: defaults.snapshotLoadS,
    isQuick,
    directory: textOption(values, 'directory', join(tmpdir(), `bench-compare-${process.pid}`)),
    isTemporary: values['directory'] === undefined,
    outPath: textOption(values, 'out', null),
    markdownPath: textOption(values, 'markdown', null),
    isList: values['list'] === true,
  }
}

function parse(argv: readonly string[]): OptionValues {
  const text = { type: 'string' } as const
  const flag = { type: 'boolean' } as const
  const options = {
    only: text,
    repeat: text,
    starts: text,
    'max-loss': text,
    duration: text,
    warmup: text,
    nodes: text,
    a: text,
    b: text,
    ensemble: text,
    'apache-heap': text,
  } as const
  const places = { directory: text, out: text, markdown: text, quick: flag, list: flag } as const
  return parseCommandLine({ args: [...argv], options: { ...options, ...places } }).values
}
