import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { type MeasuredInterval, monotonicMs } from '../load/generator-usage.ts'

/** The resources that groups of processes used in an interval, and those of the whole machine. */
export interface ResourceUse {
  readonly cpuS: number
  /** The part of `cpuS` that the processes' main threads used. */
  readonly mainThreadCpuS: number
  /** Resident memory at the end of the interval. */
  readonly rssMb: number
  /** Processor time of all programs on the machine. */
  readonly machineCpuS: number
}

interface Sample {
  readonly atMs: number
  readonly cpuS: number
  readonly mainThreadCpuS: number
  readonly rssMb: number
  readonly machineCpuS: number
}

const SAMPLE_INTERVAL_MS = 100
const PAGE_BYTES = 4096
const BYTES_PER_MB = 1e6
/** The fields of /proc/PID/stat after the command's name, which is in parentheses and may contain any character. */
const STAT_GROUP = 2
const STAT_USER_TICKS = 11
const STAT_SYSTEM_TICKS = 12
const STAT_RSS_PAGES = 21

/** False on systems without /proc, where all figures are zero. */
const hasProc: boolean = existsSync('/proc/self/stat')

/** Samples process groups from /proc while a load runs. */
export class ProcessSampler {
  private readonly groups: readonly number[]
  private readonly samples: Sample[] = []
  private readonly timer: NodeJS.Timeout

  constructor(groups: readonly number[]) {
    this.groups = groups
    this.samples.push(takeSample(groups))
    this.timer = setInterval(() => this.samples.push(takeSample(this.groups)), SAMPLE_INTERVAL_MS)
  }

  stop(): void {
    clearInterval(this.timer)
    this.samples.push(takeSample(this.groups))
  }

  /** The resources used in an interval, interpolated linearly between samples. */
  between(interval: MeasuredInterval): ResourceUse {
    const begin = this.at(interval.beginMs)
    const end = this.at(interval.endMs)
    return {
      cpuS: end.cpuS - begin.cpuS,
      mainThreadCpuS: end.mainThreadCpuS - begin.mainThreadCpuS,
      rssMb: end.rssMb,
      machineCpuS: end.machineCpuS - begin.machineCpuS,
    }
  }

  private at(atMs: number): Sample {
    let before = this.samples[0] as Sample
    for (const after of this.samples) {
      if (after.atMs >= atMs) return interpolate(before, after, atMs)
      before = after
    }
    return before
  }
}

/** The processor time that the processes have used so far, in seconds. */
export function processorSecondsOf(ids: readonly number[]): number {
  return ids.reduce((sum, id) => sum + ticksOf(readProcessFields(String(id))), 0) / ticksPerS
}

/** Resident memory of process groups in megabytes. */
export function residentMb(groups: readonly number[]): number {
  return takeSample(groups).rssMb
}

/**
 * The memory that process groups occupy, in megabytes. A page that several processes share counts once. Null where the system has
 * no such figure.
 */
export function proportionalSetSizeMb(groups: readonly number[]): number | null {
  if (!existsSync('/proc/self/smaps_rollup')) return null
  let kib = 0
  for (const { id } of processesOf(groups)) {
    const rollup = readFileSync(`/proc/${id}/smaps_rollup`, 'latin1')
    kib += Number(/^Pss: +(\d+) kB$/m.exec(rollup)?.[1])
  }
  return (kib * 1024) / BYTES_PER_MB
}

function ticksOf(fields: readonly string[] | null): number {
  return fields === null ? 0 : Number(fields[STAT_USER_TICKS]) + Number(fields[STAT_SYSTEM_TICKS])
}

function interpolate(before: Sample, after: Sample, atMs: number): Sample {
  const span = after.atMs - before.atMs
  const share = span > 0 ? (atMs - before.atMs) / span : 0
  const between = (low: number, high: number): number => low + (high - low) * Math.min(Math.max(share, 0), 1)
  return {
    atMs,
    cpuS: between(before.cpuS, after.cpuS),
    mainThreadCpuS: between(before.mainThreadCpuS, after.mainThreadCpuS),
    rssMb: after.rssMb,
    machineCpuS: between(before.machineCpuS, after.machineCpuS),
  }
}

const ticksPerS: number = readTicksPerS()

function readTicksPerS(): number {
  try {
    return Number(execFileSync('getconf', ['CLK_TCK'], { encoding: 'utf8' })) || 100
  } catch {
    // Small containers may lack getconf. Linux uses 100 ticks per second on all common processors.
    return 100
  }
}

function takeSample(groups: readonly number[]): Sample {
  if (!hasProc) return { atMs: monotonicMs(), cpuS: 0, mainThreadCpuS: 0, rssMb: 0, machineCpuS: 0 }
  let ticks = 0
  let mainThreadTicks = 0
  let pages = 0
  for (const { id, fields } of processesOf(groups)) {
    ticks += ticksOf(fields)
    mainThreadTicks += ticksOf(readProcessFields(`${id}/task/${id}`))
    pages += Number(fields[STAT_RSS_PAGES])
  }
  return {
    atMs: monotonicMs(),
    cpuS: ticks / ticksPerS,
    mainThreadCpuS: mainThreadTicks / ticksPerS,
    rssMb: (pages * PAGE_BYTES) / BYTES_PER_MB,
    machineCpuS: machineCpuSeconds(),
  }
}

/** The processes of the groups, with the fields of their `stat` file after the command's name. */
function processesOf(groups: readonly number[]): { readonly id: string; readonly fields: readonly string[] }[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((id) => ({ id, fields: readProcessFields(id) ?? [] }))
    .filter(({ fields }) => groups.includes(Number(fields[STAT_GROUP])))
}

function readProcessFields(name: string): string[] | null {
  try {
    const text = readFileSync(`/proc/${name}/stat`, 'latin1')
    return text.slice(text.lastIndexOf(')') + 2).split(' ')
  } catch {
    // The process ended after it was listed.
    return null
  }
}

/** The busy CPU seconds of all cores since boot: user, nice, system, irq, softirq and steal, but not idle or iowait. */
export function machineCpuSeconds(): number {
  if (!hasProc) return 0
  const line = readFileSync('/proc/stat', 'latin1').split('\n', 1)[0] ?? ''
  const ticks = line.trim().split(/\s+/).slice(1).map(Number)
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0, steal = 0] = ticks
  return (user + nice + system + irq + softirq + steal) / ticksPerS
}
