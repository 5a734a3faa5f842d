// Checks pages that repeat facts from the code: tables and lists of programs.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { QuorumPacketType } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { renderChart } from '../../scripts/draw-benchmark-chart.ts'

test('the page on Zab lists the packet types with their wire numbers, and compares Zab with related protocols', () => {
  const page = readFileSync(new URL('../../docs/internals/zab.md', import.meta.url), 'utf8')
  const rows = [...page.matchAll(/^\| (\d+) \| `(\w+)` \|/gm)].map(([, type, name = '']) => [name.toLowerCase(), Number(type)])
  const types = Object.entries(QuorumPacketType).map(([name, type]) => [name.toLowerCase(), type])
  expect(rows).toEqual(types)
  const [, ...compared] = (/^\|( \| Zab .*)\|$/m.exec(page)?.[1] ?? '').split('|').map((cell) => cell.trim())
  expect(compared).toEqual(['Zab', 'Paxos', 'Raft', 'Chubby'])
})

const EXAMPLES = fileURLToPath(new URL('../../examples/', import.meta.url))
const INTEGRATION = fileURLToPath(new URL('../integration/', import.meta.url))

/** Common uses of such services, and the program that shows each. */
const USES: Readonly<Record<string, string>> = {
  naming: 'naming.mjs',
  'state synchronisation': 'barrier.mjs',
  'configuration centre': 'configuration.mjs',
  'cluster management': 'master-worker',
  'group service': 'heartbeat.mjs',
  locks: 'locks.mjs',
  'master election': 'master-election.mjs',
  'load balancing': 'load-balancing.mjs',
  'publish and subscribe': 'notification.mjs',
}

test.each(Object.entries(USES))('%s has an example that is explained, and run by a test', (_use, example) => {
  expect(existsSync(`${EXAMPLES}${example}`)).toBe(true)
  expect(readFileSync(`${EXAMPLES}README.md`, 'utf8')).toContain(example)
  const named = new RegExp(`['"\`]${example.replace('.', '\\.')}['"\`/]`)
  const tests = readdirSync(INTEGRATION, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.test.ts'))
  expect(tests.filter((file) => named.test(readFileSync(`${INTEGRATION}${file}`, 'utf8')))).not.toEqual([])
})

test('the figures on the benchmarks page match the recorded results', () => {
  const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')
  // The later chapters have figures of other programs than the comparison.
  const [compared = ''] = read('docs/internals/benchmarks.md').split('\n## Scalability\n')
  const [single = '', ensemble = '', failover = '', etcd = '', large = ''] = compared
    .replaceAll('`', '')
    .replaceAll('| pause of 2 s |', '| pause |')
    .split(/\n(?:An ensemble of three:|## Failover|## Linearizable reads|## Large ensembles)\n/)
  const rows = (text: string): string[][] =>
    [...text.matchAll(/^\| (.+) \| ([\d.,]+) \| ([\d.,]+) \| ([\d.]+) \|$/gm)].map((row) => row.slice(1))
  for (const [text, results] of [
    [single, 'standalone'],
    [ensemble, 'ensemble'],
    [failover, 'failover'],
    [etcd, 'etcd'],
    [large, 'large'],
  ] as const) {
    const lines = read(`packages/bench/results/${results}.md`).split('\n')
    expect(rows(text).length).toBeGreaterThan(2)
    for (const [name = '', ...figures] of rows(text)) {
      const cells = lines
        .find((line) => line.startsWith(`| ${name} |`))
        ?.slice(`| ${name} | `.length)
        .split(' | ')
        .slice(0, 3)
      expect(
        cells?.map((cell) => cell.split(' ')[0]),
        name,
      ).toEqual(figures.map((figure) => figure.replaceAll(',', '')))
    }
  }
})

test('the chart shows the recorded results; `npm run docs:chart` draws it again', () => {
  expect(readFileSync(new URL('../../docs/pictures/throughput.svg', import.meta.url), 'utf8')).toBe(renderChart())
})

test("the architecture says what a database's key cannot do", () => {
  const page = readFileSync(new URL('../../ARCHITECTURE.md', import.meta.url), 'utf8')
  expect(page).toMatch(/unique row in a database\?.*does not tell you that the master died/)
})
