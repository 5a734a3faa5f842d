// The diagram of machines, links and messages in flight, and the playback controls.

import type { Machine } from '@tskeeper/simulator'
import type { JSX } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { secondsText } from '../run/format.ts'
import type { PlaygroundRun } from '../run/playground-run.ts'
import { Sandbox } from '../run/sandbox.ts'
import type { ServerInspector } from '../run/server-inspector.ts'
import type { RecordedMessage } from '../run/traffic-recorder.ts'
import { Button, EscapedText, Select } from './controls.tsx'
import type { PlaybackController } from './playback-controller.ts'

/** The maximum number of messages drawn on one link, since more would overlap. The message list shows all. */
const LINK_MESSAGES_MAX = 2
const SPEEDS = [
  [0, 'Slow for messages'],
  [0.01, '100 × slower'],
  [0.1, '10 × slower'],
  [1, 'Real time'],
  [10, '10 × faster'],
] as const

type Point = readonly [x: number, y: number]
const at = ([x, y]: Point): Record<string, string> => ({ left: `${x}px`, top: `${y}px` })
const AXES = [0, 1] as const
const STEPS = Array.from({ length: 19 }, (_, index) => 7 * (index - 9))
/** The offsets by which a label may move to avoid another, shortest first. */
const SHIFTS = STEPS.flatMap((dx) => STEPS.map((dy): Point => [dx, dy])).sort(
  (one, other) => Math.hypot(...one) - Math.hypot(...other),
)

export function memberStateLabel({ role, machine }: ServerInspector): string {
  return machine.isHeldUp ? 'paused' : role === 'looking' ? 'no leader' : role
}

/** The servers form an arch with the highest number on top, so that the row of clients below has a free line to each. */
function positionsOf({ members, clientMachines }: PlaygroundRun, width: number, height: number): Map<Machine, Point> {
  const arch = [...members.filter(({ id }) => id % 2 === 1), ...members.filter(({ id }) => id % 2 === 0).reverse()]
  const radius = Math.min(width / 2 - 46, 130 + 40 * arch.length)
  const positions = new Map<Machine, Point>()
  for (const [index, { machine }] of arch.entries()) {
    const side = arch.length === 1 ? 0 : (2 * index) / (arch.length - 1) - 1
    const top = arch.length % 2 === 0 && arch.length > 2 ? 1 / (arch.length - 1) : 0
    const depth = (Math.max(0, Math.abs(side) - top) / (1 - top)) ** 1.3
    positions.set(machine, [width / 2 + radius * Math.sin((side * Math.PI) / 2), 34 + depth * (height - 190)])
  }
  const pitch = Math.min(width / clientMachines.length, arch.length > 3 ? 230 : 2 * radius)
  for (const [index, machine] of clientMachines.entries())
    positions.set(machine, [width / 2 + pitch * (index - (clientMachines.length - 1) / 2), height - 26])
  return positions
}

const ruler = document.createElement('canvas').getContext('2d') as CanvasRenderingContext2D

/** Measures a label in the visitor's font, because labels are positioned before the browser draws them. */
function widthOf(text: string, fontSize: number): number {
  ruler.font = `600 ${fontSize}px ${getComputedStyle(document.body).fontFamily}`
  return ruler.measureText(text).width
}

/** Keeps the labels of one picture apart. */
class Labels {
  private readonly boxes: (readonly [centre: Point, size: Point])[] = []
  private readonly frame: Point

  constructor(frame: Point) {
    this.frame = frame
  }

  reserve(centre: Point, size: Point): Point {
    this.boxes.push([centre, size])
    return centre
  }

  /** Takes the free position that is nearest to the wanted one. Returns null if there is none nearby. */
  place([x, y]: Point, size: Point): Point | null {
    const inside = (value: number, axis: 0 | 1): number =>
      Math.min(Math.max(value, size[axis] / 2), this.frame[axis] - size[axis] / 2)
    for (const [dx, dy] of SHIFTS) {
      const centre: Point = [inside(x + dx, 0), inside(y + dy, 1)]
      const isFree = this.boxes.every(([other, otherSize]) =>
        AXES.some((axis) => Math.abs(centre[axis] - other[axis]) >= (size[axis] + otherSize[axis]) / 2),
      )
      if (isFree) return this.reserve(centre, size)
    }
    return null
  }
}

interface EnsembleDiagramProps {
  readonly run: PlaygroundRun
  readonly hasHeartbeats: boolean
  readonly selectedId: number | undefined
  readonly onSelect: (id: number) => void
}

export function EnsembleDiagram({ run, hasHeartbeats, selectedId, onSelect }: EnsembleDiagramProps): JSX.Element {
  const frame = useRef<HTMLDivElement>(null)
  const [[width, height], setSize] = useState<Point>([700, 380])
  useLayoutEffect(() => {
    const element = frame.current as HTMLDivElement
    const observer = new ResizeObserver(() => setSize([element.clientWidth, element.clientHeight]))
    observer.observe(element)
    return () => observer.disconnect()
  }, [])
  const { members, clientMachines, traffic, network } = run
  const positions = positionsOf(run, width, height)
  const positionOf = (machine: Machine): Point => positions.get(machine) ?? [0, 0]
  const isStill = matchMedia('(prefers-reduced-motion: reduce)').matches
  const isCrowded = clientMachines.length * (width < 500 ? 68 : 94) > width
  const labels = new Labels([width, height])
  const boxWidth = matchMedia('(max-width: 860px)').matches ? 78 : 94
  for (const { machine } of members) labels.reserve(positionOf(machine), [boxWidth, 58])
  for (const machine of clientMachines) labels.reserve(positionOf(machine), isCrowded ? [28, 28] : [boxWidth, 46])

  const line = (from: Machine, to: Machine, isUsed: boolean): JSX.Element | null => {
    const [x1, y1] = positionOf(from)
    const [x2, y2] = positionOf(to)
    const isCut = traffic.isCut({ from, to }) || traffic.isCut({ from: to, to: from })
    const delayMs = Math.max(network.extraMs(from.address, to.address), network.extraMs(to.address, from.address))
    if (!isUsed && !isCut && clientMachines.includes(from)) return null
    const text = isCut ? '✕ cut' : delayMs > 0 ? 'slow link' : ''
    const place =
      text === '' ? null : labels.place([(x1 + x2) / 2 + (isCut ? 0 : 64), (y1 + y2) / 2], [widthOf(text, 13) + 4, 18])
    return (
      <g key={from.name + to.name} class={isCut ? 'cut' : isUsed ? 'used' : ''}>
        <line x1={x1} y1={y1} x2={x2} y2={y2} />
        {place && (
          <text x={place[0]} y={place[1]}>
            {text}
          </text>
        )}
      </g>
    )
  }
  const isLed = (one: ServerInspector, other: ServerInspector): boolean =>
    one === run.leader && other.isServing && other.role !== 'leader'

  const counts = new Map<string, number>()
  const envelope = (message: RecordedMessage): JSX.Element | null => {
    const { id, from, to, family, label } = message
    if (!positions.has(from) || !positions.has(to) || !from.isUp || (family === 'heartbeat' && !hasHeartbeats)) return null
    const rank = counts.get(from.name + to.name) ?? 0
    counts.set(from.name + to.name, rank + 1)
    if (rank >= (traffic.isCut(message) ? 1 : LINK_MESSAGES_MAX)) return null
    const [x1, y1] = positionOf(from)
    const [x2, y2] = positionOf(to)
    const length = Math.hypot(x2 - x1, y2 - y1)
    const dx = (x2 - x1) / length
    const dy = (y2 - y1) / length
    // A message travels between the edges of the two boxes, on its own side of the line.
    const gap = Math.min(length * 0.45, 88 / Math.abs(dx), 44 / Math.abs(dy))
    const progress = Math.min(traffic.progressOf(message, run.nowMs), traffic.isCut(message) ? 0.15 : 1)
    const distance = gap + (length - 2 * gap) * (isStill ? 0.15 : progress)
    const wanted: Point = [x1 + dx * distance - dy * 11, y1 + dy * distance + dx * 11 + rank * (dy < 0 ? -21 : 21)]
    const place = labels.place(wanted, [widthOf(`${label} →`, 12) + 18, 21])
    if (place === null) return null
    const names = { 'aria-label': `${label}, from ${from.name} to ${to.name}`, 'aria-pressed': id === selectedId }
    // Select on pointer down, because a moving message would be gone before the click ends.
    return (
      <Button
        key={id}
        class={`envelope ${family}`}
        style={at(place)}
        {...names}
        onPointerDown={() => onSelect(id)}
        run={() => onSelect(id)}
      >
        <EscapedText text={label} /> <i style={{ rotate: `${Math.atan2(dy, dx)}rad` }}>→</i>
      </Button>
    )
  }

  const clientState = (machine: Machine): string => {
    if (!machine.isUp) return 'off'
    if (machine.isHeldUp) return 'paused'
    const part = run instanceof Sandbox ? run.clients.find((client) => client.machine === machine)?.part : ''
    const server = traffic.connections.get(machine)?.server
    return server ? part || `on ${server.name}` : 'no server'
  }

  return (
    <div class={`picture ${isCrowded ? 'crowded' : ''}`} ref={frame}>
      <svg aria-hidden="true">
        {members.flatMap((one, index) =>
          members.slice(index + 1).map((other) => line(one.machine, other.machine, isLed(one, other) || isLed(other, one))),
        )}
        {clientMachines.flatMap((client) =>
          members.map(({ machine }) => line(client, machine, client.isUp && traffic.connections.get(client)?.server === machine)),
        )}
      </svg>
      {members.map((member) => (
        <div key={member.id} class="machine server" data-state={memberStateLabel(member)} style={at(positionOf(member.machine))}>
          <b>Server {member.id}</b> {memberStateLabel(member)}
        </div>
      ))}
      {clientMachines.map((machine) => (
        <div key={machine.name} class="machine client" data-state={clientState(machine)} style={at(positionOf(machine))}>
          <b>
            <span>Client </span>
            {machine.name.split(' ')[1]}
          </b>{' '}
          <span>{clientState(machine)}</span>
        </div>
      ))}
      {[...traffic.underWay].map(envelope)}
    </div>
  )
}

export function PlaybackControls({
  player,
  run,
}: {
  readonly player: PlaybackController
  readonly run: PlaygroundRun
}): JSX.Element {
  const [draggedMs, drag] = useState<number | null>(null)
  const onSeek = (atMs: number): void => {
    drag(atMs)
    void player.seek(atMs).then(() => player.pendingCount === 0 && drag(null))
  }
  const range = { min: run.beginMs, max: Math.ceil(player.furthestMs), value: draggedMs ?? Math.ceil(run.nowMs) }
  return (
    <div class="time">
      <div class="row">
        <Button data-repeats title="Back by one message" run={() => player.back()}>
          Back
        </Button>
        <Button class="play" run={() => player.toggle()}>
          {player.isPlaying ? 'Stop time' : 'Run time'}
        </Button>
        <Button data-repeats run={() => player.forward()}>
          Next message
        </Button>
      </div>
      <div class="row slider">
        <input type="range" aria-label="Time" {...range} onInput={({ currentTarget }) => onSeek(Number(currentTarget.value))} />
        <span id="clock">{secondsText(run.nowMs)}</span>
      </div>
      <div class="row">
        <Select label="Speed" value={player.speed} options={SPEEDS} onChange={(speed) => (player.speed = Number(speed))} />
        <label>
          <input
            type="checkbox"
            checked={player.link.hasHeartbeats}
            onChange={({ currentTarget }) => void player.select({ hasHeartbeats: currentTarget.checked })}
          />{' '}
          Heartbeats
        </label>
      </div>
    </div>
  )
}
