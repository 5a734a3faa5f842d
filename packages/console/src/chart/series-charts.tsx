import { HistoryField, type Sample } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { compactNumberText, latencyText } from '../text/quantities.ts'
import { type ChartLine, type ChartMetric, LineChart } from './line-chart.tsx'

/** The minimum length of the time axis, so that the few samples of a new server are not stretched over the chart. */
const SPAN_MS_MIN = 60 * 1000

const MEDIAN = 'median'
const SLOWEST = 'p99'

interface Subject extends ChartMetric {
  readonly lines: readonly Pick<ChartLine, 'field' | 'name'>[]
}

const SUBJECTS: readonly Subject[] = [
  {
    title: 'Requests per second',
    meaning: 'Client requests that the server has answered.',
    lines: [
      { field: HistoryField.READS, name: 'reads' },
      { field: HistoryField.WRITES, name: 'writes' },
    ],
    kind: 'count',
    format: compactNumberText,
  },
  {
    title: 'Write latency',
    meaning:
      'The time from receiving a write to replying. It includes the disk syncs of a quorum and the network between the servers.',
    lines: [
      { field: HistoryField.WRITE_P50_MS, name: MEDIAN },
      { field: HistoryField.WRITE_P99_MS, name: SLOWEST },
    ],
    kind: 'latency',
    format: latencyText,
  },
  {
    title: 'Read latency',
    meaning: 'The time from receiving a read to replying. Reads are answered from memory.',
    lines: [
      { field: HistoryField.READ_P50_MS, name: MEDIAN },
      { field: HistoryField.READ_P99_MS, name: SLOWEST },
    ],
    kind: 'latency',
    format: latencyText,
  },
  {
    title: 'Log sync time',
    meaning: 'How long the disk takes to make the transaction log durable. Every write waits for it.',
    lines: [
      { field: HistoryField.SYNC_P50_MS, name: MEDIAN },
      { field: HistoryField.SYNC_P99_MS, name: SLOWEST },
    ],
    kind: 'latency',
    format: latencyText,
  },
  {
    title: 'Outstanding requests',
    meaning: 'Requests that have been received but not yet answered.',
    lines: [{ field: HistoryField.OUTSTANDING, name: 'waiting' }],
    kind: 'count',
    format: compactNumberText,
  },
  {
    title: 'Connections',
    meaning: 'Clients that are connected to a server.',
    lines: [{ field: HistoryField.CONNECTIONS, name: 'open' }],
    kind: 'count',
    format: compactNumberText,
  },
]

/** The samples of one member for the last ten minutes. */
export interface MemberSamples {
  readonly name: string
  /** The index of the member's colour. It does not change when another member is absent. */
  readonly styleIndex: number
  readonly samples: readonly Sample[]
}

/** For a single member, each chart shows all its series. For several members, each chart has one line per member. */
export function SeriesCharts({ members }: { readonly members: readonly MemberSamples[] }): JSX.Element {
  const [pointed, setPointed] = useState<number | null>(null)
  const times = members.flatMap(({ samples }) =>
    [samples[0], samples.at(-1)].flatMap((sample) => sample?.[HistoryField.TIME_MS] ?? []),
  )
  const toMs = Math.max(...times, 0)
  const fromMs = Math.min(...times, toMs - SPAN_MS_MIN)
  const only = members.length === 1 ? members[0] : undefined
  return (
    <div class="charts">
      {SUBJECTS.map((subject) => (
        <LineChart
          key={subject.title}
          subject={
            only === undefined && subject.kind === 'latency' ? { ...subject, title: `${subject.title}, ${SLOWEST}` } : subject
          }
          lines={
            only === undefined
              ? members.map((member) => memberLine(subject, member))
              : subject.lines.map((line, styleIndex) => ({ ...line, styleIndex, samples: only.samples }))
          }
          fromMs={fromMs}
          toMs={toMs}
          pointed={pointed}
          onPoint={setPointed}
        />
      ))}
    </div>
  )
}

/** Reduces a chart's series to one line: the sum for counts, and the 99th percentile for latencies. */
function memberLine({ kind, lines }: Subject, member: MemberSamples): ChartLine {
  if (kind === 'latency') return { ...member, field: lines.at(-1)?.field ?? 0 }
  const sumOf = (sample: Sample): number => lines.reduce((sum, { field }) => sum + (sample[field] ?? 0), 0)
  return { ...member, field: 1, samples: member.samples.map((sample) => [sample[HistoryField.TIME_MS] ?? 0, sumOf(sample)]) }
}
