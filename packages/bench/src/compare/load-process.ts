import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { LoadReport } from '../load/load-run.ts'

/** The reason why a load gave no result. */
export interface FailedLoad {
  readonly failed: string
}

/** The path of another benchmark program. */
export function benchProgramPath(name: string): string {
  return fileURLToPath(new URL(`../${name}.ts`, import.meta.url))
}

/** The options of Node with which this process runs, for its child processes. */
export function inheritedNodeFlags(): string[] {
  return [...process.execArgv]
}

/** Runs the load generator in a process of its own. */
export function runLoadProcess(address: string, argv: readonly string[], timeoutMs: number): Promise<LoadReport | FailedLoad> {
  return new Promise((resolve) => {
    const args = [...inheritedNodeFlags(), benchProgramPath('load/main'), '--quiet', '--server', address, ...argv]
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    let output = ''
    let complaint = ''
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      complaint += text
    })
    const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs)
    child.once('error', (error) => resolve({ failed: error.message }))
    child.once('close', () => {
      clearTimeout(timer)
      resolve(parseReport(output, complaint))
    })
  })
}

function parseReport(output: string, complaint: string): LoadReport | FailedLoad {
  try {
    return JSON.parse(output) as LoadReport | FailedLoad
  } catch {
    return { failed: complaint.trim().slice(-500) || 'the load generator ended without a result' }
  }
}
