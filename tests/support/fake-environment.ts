import type { Environment } from '../../packages/cli/src/command/environment.ts'

/** Captures a command's output. Sleeps return immediately. */
export class FakeEnvironment implements Environment {
  readonly variables: Readonly<Record<string, string | undefined>>
  readonly workingDirectory: string
  hasOneOutput = false
  stdout = ''
  stderr = ''
  sleptMs = 0

  constructor(variables: Readonly<Record<string, string | undefined>> = {}, workingDirectory = '/nowhere') {
    this.variables = variables
    this.workingDirectory = workingDirectory
  }

  out(text: string): void {
    this.stdout += text
  }

  error(text: string): void {
    this.stderr += text
  }

  async sleep(timeMs: number): Promise<void> {
    this.sleptMs += timeMs
  }
}

/** Like a lost terminal or a full disk: after `goodCount` calls of `out`, `error` and `progress`, each further one throws. */
export class FailingEnvironment extends FakeEnvironment {
  goodCount = Number.POSITIVE_INFINITY
  code = 'EIO'
  /** The text of each call, also of the failed ones. */
  readonly calls: string[] = []
  hasLostStdout = false

  override out(text: string): void {
    this.hasLostStdout ||= this.calls.length >= this.goodCount
    this.progress(text)
    super.out(text)
  }

  override error(text: string): void {
    this.progress(text)
    super.error(text)
  }

  progress(text: string): void {
    if (this.calls.push(text) > this.goodCount) throw Object.assign(new Error(`${this.code}: write`), { code: this.code })
  }
}
