// Runs a role of `client-roles.ts` in a child process, and calls its functions there. The child runs this file, too.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { contender } from '../bulk/contender.ts'
import { answerer, caller } from './call-roles.ts'
import { probe, producer, worker } from './client-roles.ts'

const CLIENT_ROLES: {
  worker: typeof worker
  producer: typeof producer
  probe: typeof probe
  contender: typeof contender
  caller: typeof caller
  answerer: typeof answerer
} = {
  worker,
  producer,
  probe,
  contender,
  caller,
  answerer,
}

type Role = keyof typeof CLIENT_ROLES
type Calls<R extends Role> = Awaited<ReturnType<(typeof CLIENT_ROLES)[R]>>
type ArgumentsOf<F> = F extends (...args: infer A) => unknown ? A : never
type ResultOf<F> = F extends (...args: never) => infer T ? Awaited<T> : never
type AnyFunction = (...args: unknown[]) => unknown

export class ClientProcess<R extends Role> implements AsyncDisposable {
  onProgress = (): void => {}
  /** Rejects when the process exits. An error in the child ends it, so the error appears on the standard error. */
  readonly failure: Promise<never>
  private readonly child: ChildProcess
  private onResult = (_result: unknown): void => {}

  private constructor(role: R, args: Parameters<(typeof CLIENT_ROLES)[Role]>) {
    const [setup] = args
    const env = { ...process.env, BENCH_CHECKOUT: typeof setup === 'string' ? undefined : setup.checkout }
    this.child = fork(import.meta.filename, [role, JSON.stringify(args)], { env })
    this.child.on('message', (message: 'progress' | { result: unknown }) =>
      message === 'progress' ? this.onProgress() : this.onResult(message.result),
    )
    this.failure = once(this.child, 'exit').then(([code, signal]) => {
      throw new Error(`a ${role} has exited with ${signal ?? `code ${code}`}`)
    })
  }

  /** Resolves when the process has connected to the servers. */
  static async start<R extends Role>(role: R, ...args: Parameters<(typeof CLIENT_ROLES)[R]>): Promise<ClientProcess<R>> {
    const client = new ClientProcess(role, args)
    await client.nextResult()
    return client
  }

  get pid(): number {
    return this.child.pid ?? 0
  }

  /** Only one call may be outstanding. */
  call<N extends keyof Calls<R>>(name: N, ...args: ArgumentsOf<Calls<R>[N]>): Promise<ResultOf<Calls<R>[N]>> {
    if (this.child.connected) this.child.send({ name, args })
    return this.nextResult() as Promise<ResultOf<Calls<R>[N]>>
  }

  private nextResult(): Promise<unknown> {
    return Promise.race([this.failure, new Promise((resolve) => (this.onResult = resolve))])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.child.kill()
    await Promise.allSettled([this.failure])
  }
}

/** Starts `count` processes with the same role. They end with `stack`. */
export function startClients<R extends Role>(
  stack: AsyncDisposableStack,
  count: number,
  role: R,
  ...args: Parameters<(typeof CLIENT_ROLES)[R]>
): Promise<ClientProcess<R>[]> {
  return Promise.all(Array.from({ length: count }, async () => stack.use(await ClientProcess.start(role, ...args))))
}

if (import.meta.main) {
  process.once('disconnect', () => process.exit())
  const [role, args = ''] = process.argv.slice(2)
  const calls = (await (CLIENT_ROLES[role as Role] as AnyFunction)(...JSON.parse(args))) as Record<string, AnyFunction>
  const answer = async (name: string, args: unknown[]) => process.send?.({ result: await calls[name]?.(...args) })
  process.on('message', ({ name, args }: { name: string; args: unknown[] }) => void answer(name, args))
  process.send?.({})
}
