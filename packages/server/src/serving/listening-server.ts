import type { ServerEndpoints } from './endpoints.ts'

/** The part of `RunningServer` that is the same for a standalone server and an ensemble member. */
export abstract class ListeningServer {
  protected abstract readonly endpoints: ServerEndpoints
  protected settleClosed: (error: Error | null) => void = () => {}
  readonly closed: Promise<Error | null> = new Promise((resolve) => {
    this.settleClosed = resolve
  })

  get clientPort(): number {
    return this.endpoints.clientPort
  }

  get secureClientPort(): number {
    return this.endpoints.secureClientPort
  }

  get consoleUrl(): string | null {
    return this.endpoints.consoleUrl
  }

  get adminPort(): number | null {
    return this.endpoints.ports.adminPort
  }
}
