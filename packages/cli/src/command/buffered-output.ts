import type { Environment } from './environment.ts'

/** The buffer is flushed when it holds this many characters. */
const CHUNK_LENGTH = 1 << 16

/** Buffers output, because a system call for each of millions of lines would dominate the run time. */
export class BufferedOutput {
  private readonly environment: Environment
  private parts: string[] = []
  private length = 0

  constructor(environment: Environment) {
    this.environment = environment
  }

  write(text: string): void {
    this.parts.push(text)
    this.length += text.length
    if (this.length >= CHUNK_LENGTH) this.flush()
  }

  /** Call this at the end, and before waiting for input. */
  flush(): void {
    if (this.length > 0) this.environment.out(this.parts.join(''))
    this.parts = []
    this.length = 0
  }
}
