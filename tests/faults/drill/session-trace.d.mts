import type { ClientRuntime, StateChange } from '@tskeeper/client'

type Events = readonly { readonly timeMs: number; readonly text: string }[]

export function watchPauses(runtime: Pick<ClientRuntime, 'clock' | 'timers'>): Events

export function traceSession(
  runtime: ClientRuntime,
  pauses: Events,
  onExpired: (session: string, trace: string) => void,
): { readonly runtime: ClientRuntime; readonly onState: (change: StateChange) => void }

export function explainLoss(session: string, trace: string, logs: Readonly<Record<string, string>>): string
