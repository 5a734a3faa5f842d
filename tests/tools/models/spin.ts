// Runs one exhaustive search of a Promela model with spin, and judges the verifier's report.

import { spawnSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'

const DEPTH_MAX = 1_000_000
const LIMITS = { memoryMib: 2048, timeMs: 180_000 }
const NIGHTLY_LIMITS = { memoryMib: 4096, timeMs: 1_800_000 }

export interface Search {
  /** Macro definitions, such as `-DVOTERS=3`. */
  readonly flags: readonly string[]
  /** The rule that is switched off, so that an assertion must fail. Null if all rules apply. */
  readonly rule: string | null
  /** A known weakness: an assertion must fail although all rules apply. */
  readonly isGap?: boolean
  /** A check that takes too long for every change. */
  readonly isNightly?: boolean
}

export interface Verdict {
  readonly isPassed: boolean
  readonly text: string
}

const mustFail = ({ rule, isGap = false }: Search): boolean => rule !== null || isGap

/**
 * Reads the lines `// check:`, `// nightly:`, `// rule:` and `// gap:` of a model. Throws for a malformed line, or if there is no check.
 */
export function searchesOf(source: string): Search[] {
  const searches = [...source.matchAll(/^\/\/ (check|nightly|rule|gap):(.*)$/gm)].map(([line, kind, rest = '']): Search => {
    const flags = rest.split(/\s+/).filter((word) => word !== '')
    const rule = kind === 'rule' ? (flags.shift() ?? '') : null
    if ((rule !== null && !/^[a-z][a-z\d-]*$/.test(rule)) || !flags.every((flag) => /^-D\w+(=\w+)?$/.test(flag)))
      throw new Error(`"${line}" must have the form "// check: -DX=1 ...", "// gap: -DX=1 ..." or "// rule: rule-name -DX=1 ..."`)
    if (kind === 'gap') return { rule, flags, isGap: true }
    if (kind === 'nightly') return { rule, flags, isNightly: true }
    return { rule, flags: rule === null ? flags : [...flags, `-DWITHOUT_${rule.toUpperCase().replaceAll('-', '_')}`] }
  })
  if (searches.every(mustFail)) throw new Error('the model needs a line "// check: -DX=1 ..."')
  return searches
}

/** Judges the verifier's output. Its exit code is 0 even after an error or an incomplete search. */
export function verdictOf(wanted: Search, report: string): Verdict {
  const stored = /^\s*([\d.e+]+) states, stored/m.exec(report)?.[1]
  if (stored === undefined) return { isPassed: false, text: `the verifier gave no result: ${report.trim()}` }
  const states = `${Number(stored).toLocaleString('en-US')} states`
  const error = /^pan:\d+: (.+?)(?: \(at depth \d+\))?$/m.exec(report)?.[1]
  if (error !== undefined) {
    // The verifier reports an index out of bounds as an assertion, too. That is a mistake in the model, and no counterexample.
    const isCounterexample = error.startsWith('assertion violated') && !error.includes('invalid array index')
    return { isPassed: mustFail(wanted) && isCounterexample, text: `${states}, ${error}` }
  }
  const limit = /max search depth too small|reached -DMEMLIM bound|out of memory|Search not completed/.exec(report)?.[0]
  if (limit !== undefined) return { isPassed: false, text: `the search was cut short after ${states}: ${limit}` }
  if (!/errors: 0$/m.test(report)) return { isPassed: false, text: `the verifier reports an error: ${report.trim()}` }
  return mustFail(wanted) ? { isPassed: false, text: `${states}, and no counterexample` } : { isPassed: true, text: states }
}

/** Generates, compiles and runs the verifier in a temporary directory. Throws if a program fails or takes too long. */
export function search(model: string, wanted: Search): Verdict {
  const { memoryMib, timeMs } = wanted.isNightly ? NIGHTLY_LIMITS : LIMITS
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-model-'))
  try {
    copyFileSync(model, join(directory, basename(model)))
    run(directory, 'spin', [...wanted.flags, '-a', basename(model)])
    // A counterexample usually comes sooner than the optimiser would finish.
    const level = mustFail(wanted) ? '-O0' : '-O1'
    run(directory, 'gcc', [level, '-w', '-DSAFETY', '-DNOFAIR', `-DMEMLIM=${memoryMib}`, '-o', 'pan', 'pan.c'])
    return verdictOf(wanted, run(directory, join(directory, 'pan'), [`-m${DEPTH_MAX}`, '-n'], timeMs))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

function run(cwd: string, program: string, words: readonly string[], timeMs = LIMITS.timeMs): string {
  const { error, status, signal, stdout, stderr } = spawnSync(program, words, { cwd, encoding: 'utf8', timeout: timeMs })
  const code = error !== undefined && 'code' in error ? error.code : null
  if (code === 'ENOENT') throw new Error(`${program} is missing: install the Debian packages spin, gcc and libc6-dev`)
  if (code === 'ETIMEDOUT') throw new Error(`the search was cut short after ${timeMs / 1000} s`)
  if (error !== undefined) throw error
  if (status !== 0) throw new Error(`${basename(program)} ended with ${signal ?? status}: ${(stdout + stderr).trim()}`)
  return stdout + stderr
}
