// The environment and the descriptors that the command of `tskeeper lock` or `watch` inherits from its caller.

import { constants, lstatSync, readdirSync, readlinkSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Environment } from './environment.ts'

/** bin/tskeeper saves the environment in base64, in variables with this prefix and a number, before it reads zkEnv.sh. */
const SAVED_PREFIX = 'TSKEEPER_CALLER_'
/** Node marks all inherited descriptors up to this number as close-on-exec, and higher ones only up to the first unused number. */
const ALWAYS_MARKED_MAX = 15

/** Restores the environment as it was before bin/tskeeper changed it, but keeps `--config`. Other launchers change nothing. */
export function callerEnvVariables(variables: Environment['variables']): Environment['variables'] {
  const parts: string[] = []
  for (let part = variables[`${SAVED_PREFIX}1`]; part !== undefined; part = variables[SAVED_PREFIX + (parts.length + 1)])
    parts.push(part)
  if (parts.length === 0) return variables
  const entries = Buffer.from(parts.join(''), 'base64').toString().split('\0')
  // If the environment is large, only the variables' names are saved.
  const pairs = entries.map((entry) => (entry.includes('=') ? entry.split(/=(.*)/s, 2) : [entry, variables[entry]]))
  const directory = variables[`${SAVED_PREFIX}CONFIG`]
  if (directory) pairs.push(['ZOOCFGDIR', resolve(directory)])
  return Object.fromEntries(pairs.filter(([, value]) => value !== undefined))
}

/**
 * The file descriptors above stderr that this process inherited; none without Linux's /proc. Call this before opening anything.
 *
 * Node marks inherited descriptors as close-on-exec, so that flag does not distinguish them from Node's own. Node's own are anonymous
 * inodes, and pipes with both ends open here. A parent such as make may pass both ends, too, but then also has the pipe open itself. Node
 * may also have opened the terminal and /dev/null, at higher numbers. An inherited descriptor that high is not marked close-on-exec, so a
 * child process gets it anyway.
 */
export function inheritedFileDescriptors(): number[] {
  const open = descriptorsOf('self')
  const ofParent = new Set(descriptorsOf(`${process.ppid}`).map(({ target }) => target))
  const isAnonymous = ({ target }: Descriptor): boolean => target.startsWith('anon_inode:')
  const lastAnonymous = Math.max(...open.filter(isAnonymous).map(({ number }) => number))
  const isNodes = (each: Descriptor): boolean => {
    const { number, target, isWritable } = each
    if (target.startsWith('/dev/')) return number > Math.max(lastAnonymous, ALWAYS_MARKED_MAX)
    if (!target.startsWith('pipe:')) return isAnonymous(each)
    return !ofParent.has(target) && open.some((other) => other.target === target && other.isWritable !== isWritable)
  }
  return open.filter((each) => each.number > 2 && !isNodes(each)).map(({ number }) => number)
}

/** The `stdio` option of `spawn` that passes on the standard streams and these descriptors, under their own numbers. */
export function stdioWithDescriptors(descriptors: readonly number[]): (number | 'ignore')[] {
  const length = Math.max(2, ...descriptors) + 1
  return Array.from({ length }, (_, number) => (number <= 2 || descriptors.includes(number) ? number : 'ignore'))
}

interface Descriptor {
  readonly number: number
  readonly target: string
  readonly isWritable: boolean
}

function descriptorsOf(pid: string): Descriptor[] {
  // Ignore read errors: /proc may hide the process, and the descriptor used to list the directory is already closed.
  const orNone = <T>(read: () => T[]): T[] => {
    try {
      return read()
    } catch {
      return []
    }
  }
  return orNone(() => readdirSync(`/proc/${pid}/fd`)).flatMap((name) => {
    const link = `/proc/${pid}/fd/${name}`
    return orNone(() => [
      { number: Number(name), target: readlinkSync(link), isWritable: (lstatSync(link).mode & constants.S_IWUSR) !== 0 },
    ])
  })
}
