// Subscribes to the server's event stream: the samples of the last ten minutes, each new sample, and the state of the ensemble.
// The stream is closed while the page is hidden.

import type { LiveEvents, Overview, Sample } from '@tskeeper/server/internal/admin/console/api'
import { useEffect, useState } from 'preact/hooks'
import { apiGet } from './request.ts'

export interface LiveMetrics {
  readonly samples: readonly Sample[]
  /** Null until the server has reported, and again from a lost connection until its next report. */
  readonly overview: Overview | null
  /** False while the connection to the server is lost. */
  readonly isConnected: boolean
}

const SAMPLES_MAX = 300
/** The delay before reconnecting to the server. */
const RETRY_MS = 2000
/** A hung server or a network that drops packets closes no connection. A working server sends an event every two seconds. */
const SILENCE_MS_MAX = 7000

export function useLiveMetrics(): LiveMetrics {
  const [live, setLive] = useState<LiveMetrics>({ samples: [], overview: null, isConnected: true })
  useEffect(() => {
    const feed = new Feed((change) => setLive((before) => ({ ...before, ...change(before) })))
    const follow = (): void => (document.visibilityState === 'visible' ? feed.open() : feed.close())
    follow()
    document.addEventListener('visibilitychange', follow)
    return () => {
      document.removeEventListener('visibilitychange', follow)
      feed.close()
    }
  }, [])
  return live
}

type Update = (change: (before: LiveMetrics) => Partial<LiveMetrics>) => void

class Feed {
  private readonly update: Update
  private source: EventSource | null = null
  private retry: ReturnType<typeof setTimeout> | undefined
  private silence: ReturnType<typeof setTimeout> | undefined
  private isWanted = false

  constructor(update: Update) {
    this.update = update
  }

  open(): void {
    this.isWanted = true
    if (this.source !== null) return
    const source = new EventSource('api/live')
    this.source = source
    this.expectEvent()
    const on = <Name extends keyof LiveEvents>(
      name: Name,
      take: (event: LiveEvents[Name], before: LiveMetrics) => Partial<LiveMetrics>,
    ): void =>
      source.addEventListener(name, ({ data }: MessageEvent<string>) => {
        const event = JSON.parse(data) as LiveEvents[Name]
        this.expectEvent()
        this.update((before) => ({ ...take(event, before), isConnected: true }))
      })
    on('history', ({ samples }) => ({ samples }))
    on('sample', (sample, { samples }) => ({ samples: [...samples, sample].slice(-SAMPLES_MAX) }))
    on('overview', (overview) => ({ overview }))
    // A new sign-in also ends the stream, so the end of one that has worked is no outage until a new one fails.
    let hasWorked = false
    source.addEventListener('sample', () => {
      hasWorked = true
    })
    source.addEventListener('error', () => (hasWorked ? this.reconnect() : this.lose()))
  }

  close(): void {
    this.isWanted = false
    clearTimeout(this.retry)
    this.drop()
  }

  private expectEvent(): void {
    clearTimeout(this.silence)
    this.silence = setTimeout(() => this.lose(), SILENCE_MS_MAX)
  }

  private drop(): void {
    clearTimeout(this.silence)
    this.source?.close()
    this.source = null
  }

  private lose(): void {
    this.drop()
    if (!this.isWanted) return
    this.update(() => ({ isConnected: false, overview: null }))
    this.retry = setTimeout(() => this.reconnect(), RETRY_MS)
  }

  /** EventSource does not report why it failed. An ordinary request detects whether the user has been signed out. */
  private reconnect(): void {
    this.drop()
    apiGet('visit', {}, AbortSignal.timeout(SILENCE_MS_MAX)).then(
      () => (this.isWanted ? this.open() : undefined),
      () => this.lose(),
    )
  }
}
