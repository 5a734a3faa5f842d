// Draws docs/pictures/throughput.svg from the recorded results of `npm run bench -- compare`. Run it after new measurements:
//
//   npm run docs:chart
//
// A test fails when the chart and the results disagree.

import { readFileSync, writeFileSync } from 'node:fs'
import { readCommandLine } from '@tskeeper/harness/command-line'

/** The rows of the chart, and their labels. They include the rows in which tskeeper gains least. */
const LABELS: Readonly<Record<string, string>> = {
  'get 64x32': 'reads, pipelined',
  'get 128x1': 'reads, 128 clients',
  'mix 90/10 64x16': '90 % reads, pipelined',
  'set 64x32': 'writes, pipelined',
  'set 128x1': 'writes, 128 clients',
  'set 1x1': 'writes, one client',
  'open+close session 16x1': 'new sessions',
}
const SERIES = [
  { file: 'standalone', label: 'one server', color: '#2563eb' },
  { file: 'ensemble', label: 'three servers', color: '#d97706' },
] as const

const WIDTH = 640
const LEFT = 170
const BARS_WIDTH = 410
const TOP = 64
const BAR_HEIGHT = 14
const ROW_HEIGHT = 38

/** The peer's name, and the median ratio of each row in the throughput table of a result page. */
function readResults(file: string): { peer: string; ratios: Map<string, number> } {
  const page = readFileSync(new URL(`../packages/bench/results/${file}.md`, import.meta.url), 'utf8')
  const table = page.split('### Throughput\n\n')[1]?.split('\n\n')[0]
  if (table === undefined) throw new Error(`packages/bench/results/${file}.md has no table "Throughput"`)
  const [head = [], , ...rows] = table.split('\n').map((line) => line.slice(2).split(' | '))
  const ratios = new Map(rows.map((cells) => [cells[0] ?? '', Number.parseFloat(cells[3] ?? '')]))
  return { peer: (head[2] ?? '').replace(' op/s', ''), ratios }
}

/** The chart as SVG: one bar for each row and size of ensemble, and a line for the peer's throughput. */
export function renderChart(): string {
  const series = SERIES.map((one) => ({ ...one, ...readResults(one.file) }))
  const names = Object.keys(LABELS)
  const largest = Math.max(...series.flatMap(({ ratios }) => names.map((name) => ratios.get(name) ?? 0)))
  const length = (ratio: number): number => Math.round((ratio / largest) * BARS_WIDTH)
  const bottom = TOP + names.length * ROW_HEIGHT
  const peer = series[0]?.peer
  const other = series.find((one) => one.peer !== peer)
  if (other !== undefined)
    throw new Error(`the results compare with ${peer} and with ${other.peer}: measure both against one release`)
  const title = `Throughput of tskeeper as a multiple of ${peer}'s`
  const legend = series.flatMap(({ label, color }, index) => [
    bar(LEFT + index * 120, 36, BAR_HEIGHT, color),
    text(LEFT + index * 120 + 20, 48, label),
  ])
  const rows = names.flatMap((name, row) => {
    const top = TOP + row * ROW_HEIGHT
    const bars = series.flatMap(({ ratios, color }, index) => {
      const ratio = ratios.get(name)
      const y = top + index * (BAR_HEIGHT + 1)
      return ratio === undefined
        ? []
        : [bar(LEFT, y, length(ratio), color), text(LEFT + length(ratio) + 6, y + 12, `${ratio.toFixed(1)}×`)]
    })
    return [text(LEFT - 10, top + 19, LABELS[name] ?? name, ' text-anchor="end"'), ...bars]
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${bottom + 24}" font-family="sans-serif" font-size="13" fill="#1f2937">`,
    `<title>${title}</title>`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    text(LEFT, 22, title, ' font-weight="bold"'),
    ...legend,
    ...rows,
    `<path d="M${LEFT + length(1)} ${TOP - 4}V${bottom}" stroke="#1f2937" stroke-dasharray="3"/>`,
    text(LEFT + length(1), bottom + 14, `${peer} = 1`, ' text-anchor="middle"'),
    '</svg>\n',
  ].join('\n')
}

function bar(x: number, y: number, width: number, color: string): string {
  return `<rect x="${x}" y="${y}" width="${width}" height="${BAR_HEIGHT}" fill="${color}"/>`
}

function text(x: number, y: number, content: string, attributes = ''): string {
  return `<text x="${x}" y="${y}"${attributes}>${content}</text>`
}

if (import.meta.main) {
  readCommandLine('usage: docs:chart\n\nDraws docs/pictures/throughput.svg from the recorded results.', {}, () => undefined)
  writeFileSync(new URL('../docs/pictures/throughput.svg', import.meta.url), renderChart())
}
