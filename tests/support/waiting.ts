import { DEFAULT_WAIT_TIMEOUT_MS, eventually } from '../../packages/testing/src/eventually.ts'
import { fourLetterWord } from './server-process.ts'

const POLL_MS = 5

/** Polls until `isTrue` returns true. Rejects after `timeoutMs`, with `what` in the message. */
export async function until(
  isTrue: () => boolean | Promise<boolean>,
  what: string | (() => string) = String(isTrue),
  timeoutMs: number = DEFAULT_WAIT_TIMEOUT_MS,
): Promise<void> {
  const ask = async (): Promise<true | null> => ((await isTrue()) ? true : null)
  await eventually(ask, () => `${typeof what === 'string' ? what : what()}: gave up waiting`, timeoutMs, POLL_MS)
}

/** Waits until a server serves clients; returns its mode, as `srvr` shows it. The caller's test has the time limit. */
export async function untilServing(port: number): Promise<string> {
  const ask = async (): Promise<string | null> =>
    /^Mode: (.*)$/m.exec(await fourLetterWord(port, 'srvr').catch(() => ''))?.[1] ?? null
  return eventually(ask, () => `the server at port ${port} does not serve`, Number.POSITIVE_INFINITY, POLL_MS)
}
