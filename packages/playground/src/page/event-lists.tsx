// The lists of a run's events and messages, and the details of one message.

import type { JSX } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { durationText, secondsText } from '../run/format.ts'
import type { PlaygroundRun } from '../run/playground-run.ts'
import type { RecordedMessage } from '../run/traffic-recorder.ts'
import { Button, EscapedText } from './controls.tsx'

const LINES_SHOWN = 60

type Line = readonly [key: number, atMs: number, content: JSX.Element]

function Record({ title, hint, lines }: { readonly title: string; readonly hint: string; readonly lines: Line[] }): JSX.Element {
  return (
    <section class="panel" aria-label={title}>
      <h2>
        {title} <small>{hint}</small>
      </h2>
      <ol class="record" tabIndex={0}>
        {lines.toReversed().map(([key, atMs, content]) => (
          <li key={key}>
            <small>{secondsText(atMs)}</small>
            {content}
          </li>
        ))}
      </ol>
    </section>
  )
}

export function EventLists({
  run,
  onSelect,
}: {
  readonly run: PlaygroundRun
  readonly onSelect: (id: number) => void
}): JSX.Element {
  const recentEvents = run.recentEvents(LINES_SHOWN).map(
    ({ atMs, who, text }, at): Line => [
      at,
      atMs,
      <p>
        <b>{who}</b> <EscapedText text={text} />
      </p>,
    ],
  )
  const messages = run.traffic.history.slice(-LINES_SHOWN).map(({ id, sentMs, family, label, from, to, isLost }): Line => {
    const button = (
      <Button class={`envelope ${family}`} run={() => onSelect(id)}>
        <EscapedText text={label} />
      </Button>
    )
    return [
      id,
      sentMs,
      <p>
        {button} {from.name} → {to.name}
        {isLost && ', lost'}
      </p>,
    ]
  })
  return (
    <>
      <Record title="What happened" hint="newest first" lines={recentEvents} />
      <Record title="Messages" hint="click one to see its fields" lines={messages} />
    </>
  )
}

export function MessageDetails({
  message,
  onClose,
}: {
  readonly message: RecordedMessage
  readonly onClose: () => void
}): JSX.Element {
  const { id, label, from, to, meaning, fields, sentMs, endedMs, isLost } = message
  const button = useRef<HTMLButtonElement>(null)
  useEffect(() => {
    const opener = document.activeElement as HTMLElement | null
    button.current?.focus({ preventScroll: true })
    button.current?.closest('.details')?.scrollIntoView({ block: 'nearest' })
    return () => opener?.focus()
  }, [id])
  const fate =
    endedMs === null ? 'on its way' : isLost ? 'lost with its connection' : `arrived after ${durationText(endedMs - sentMs)}`
  return (
    <div class="details" role="dialog" aria-labelledby="details" onKeyDown={({ key }) => key === 'Escape' && onClose()}>
      <div class="row">
        <h2 id="details">
          <EscapedText text={label} />
        </h2>
        <button type="button" ref={button} onClick={onClose}>
          Close
        </button>
      </div>
      <small>
        {from.name} → {to.name}, {fate}
      </small>
      <p>{meaning}</p>
      <dl>
        {Object.entries(fields).map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>
              <EscapedText text={String(value)} />
            </dd>
          </div>
        ))}
      </dl>
    </div>
  )
}
