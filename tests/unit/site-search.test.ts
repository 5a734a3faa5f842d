// The rules of the site's search. tests/browser/site asks the real manual, in a browser.

import { expect, test } from 'vitest'
import ManualSearch from '../../site/search/search.ts'
import { termsOf } from '../../site/search/words.ts'

/** Searches sections that are given as `id: 'heading|text'`. */
function find(query: string, sections: Record<string, string>): string[] {
  const all = Object.entries(sections).map(([id, content]) => {
    const [title = '', text = ''] = content.split('|')
    return { id, title, text, titles: ['Manual'] }
  })
  return new ManualSearch(all).search(query).map(({ id }) => id)
}

test.each([
  'expire expires expired expiry expiration',
  'retry retries retried retrying',
  'cancel cancelled canceled cancelling',
  'synchronise synchronized synchronisation',
  'corrupt corrupted corruption',
  'install installed installation',
  'add adds added adding',
  'process processes processed',
])('%s have one stem', (words) => {
  expect(new Set(termsOf(words)).size).toBe(1)
})

test('guides rank above the reference, the internals and the changelog', () => {
  const pages = ['/docs/using/a.html', '/docs/api/a.html', '/docs/internals/a.html', '/CHANGELOG.html']
  expect(find('quota', Object.fromEntries(pages.toReversed().map((page) => [page, 'Quotas|A quota'])))).toEqual(pages)
})

test('a heading ranks above text, a phrase above its words, and a word above its synonym', () => {
  expect(find('quota', { text: 'Other|quota', heading: 'Quota|other' })).toEqual(['heading', 'text'])
  expect(find('audit log', { words: '|log of an audit', phrase: '|audit log' })).toEqual(['phrase', 'words'])
  expect(find('ssl', { synonym: '|TLS', word: '|SSL' })).toEqual(['word', 'synonym'])
})

test('a name leads to its definition in the reference', () => {
  const sections = { '/docs/using/a.html': '|Raise tickTime.', '/docs/api/a.html': '|name\ntickTime\nmeaning' }
  for (const name of ['tickTime', 'ticktime']) expect(find(name, sections)[0]).toBe('/docs/api/a.html')
})

test('one page does not fill the list', () => {
  expect(find('quota', { 'a#1': '|quota', 'a#2': '|quota', 'b#1': '|quota' })).toEqual(['a#1', 'b#1', 'a#2'])
})

test.each([
  ['split brain', 'network partitions'],
  ['ConnectionLossException', 'CONNECTION_LOSS'],
  ['maxclientcnxns', 'maxClientCnxns'],
  ['kuber', 'Kubernetes'],
  ['kuberentes', 'Kubernetes'],
  ['how to elect', 'election'],
  ['singleton', 'leader election'],
  ['daily', 'schedules'],
  ['per minute', 'Limit a queue'],
  ['background workers', 'job queues'],
])('"%s" finds "%s"', (query, text) => {
  expect(find(query, { other: 'How to|use the network', wanted: `|${text}` })).toEqual(['wanted'])
})

test.each(['', 'to the', '(*[\\', 'constructor __proto__'])('"%s" finds nothing', (query) => {
  expect(find(query, { page: 'To the point|text' })).toEqual([])
})
