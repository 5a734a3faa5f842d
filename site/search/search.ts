// Ranks the manual's sections for a query, with BM25 over headings and text. VitePress's search box loads this module in place of
// MiniSearch (see config.mjs), whose index has no word positions, and so cannot match phrases such as "split brain".

import { SYNONYMS } from './synonyms.ts'
import { isStopWord, isVague, stem, termsOf, wordsOf } from './words.ts'

export interface Section {
  /** The page's path, and the anchor after `#`. */
  readonly id: string
  readonly title: string
  /** The enclosing headings. */
  readonly titles: readonly string[]
  readonly text: string
}

export interface Hit extends Omit<Section, 'text'> {
  /** The search box highlights the keys. */
  readonly match: Record<string, true>
}

/** Guides rank above the reference, the internals and the changelog. The first match counts. */
const PAGE_WEIGHTS: readonly (readonly [RegExp, number])[] = [
  [/\/CHANGELOG\.html$/, 0.35],
  [/\/docs\/$|\/(?:packages|tests|scripts|models)\//, 0.45],
  [/\/benchmarks\.html$/, 0.75],
  [/\/docs\/internals\/|\/[A-Z_]+\.html$/, 0.55],
  [/\/docs\/api\/|\/examples\/|\/(?:glossary|divergence)\.html$/, 0.65],
  [/\/configuration\.html$/, 0.9],
]
/** Relative to the word that was typed. */
const WEIGHTS = { synonym: 0.85, broader: 0.65, vague: 0.35, guess: 0.6, completion: 0.2, pair: 0.5 }
/** Each further hit on a page counts less, so that one page does not fill the list. */
const REPEAT_WEIGHT = 0.75
/** A search for the name of a setting, metric or method leads to its definition, although that is in the reference. */
const DEFINITION_WEIGHT = 3
const QUERY_WORDS_MAX = 24

/** The phrases that can stand for one part of a query, with their weights. A phrase is terms with spaces between them. */
type Concept = Map<string, number>

/** A section's fields as terms, each between spaces. */
interface Entry {
  readonly section: Section
  readonly page: string
  readonly heading: string
  readonly parents: string
  readonly body: string
}

const synonyms = new Map<string, (readonly [phrase: string, weight: number])[]>()
for (const line of SYNONYMS.trim().split('\n')) {
  const [terms = [], broader = []] = line.split('>').map((side) => side.split(',').map((term) => termsOf(term).join(' ')))
  const related = [...terms, ...broader].map((term) => [term, terms.includes(term) ? WEIGHTS.synonym : WEIGHTS.broader] as const)
  for (const term of terms) synonyms.set(term, [...(synonyms.get(term) ?? []), ...related])
}

export default class ManualSearch {
  private readonly entries: Entry[]
  private readonly meanLength: number
  /** The term of each word of the manual, and the phrase of each camel-case name in lower case. */
  private readonly vocabulary = new Map<string, string>()

  constructor(sections: readonly Section[]) {
    this.entries = sections.map((section) => ({
      section,
      page: section.id.replace(/#.*/, ''),
      heading: this.index(section.title),
      parents: this.index(section.titles.join(' ') || section.title),
      body: this.index(section.text),
    }))
    this.meanLength = sum(this.entries.map(({ body }) => body.length)) / sections.length
  }

  /** Reads the sections from the index that VitePress has built. */
  static loadJSON(json: string): ManualSearch {
    const index = JSON.parse(json) as { documentIds: Record<string, string>; storedFields: Record<string, Omit<Section, 'id'>> }
    return new ManualSearch(
      Object.entries(index.storedFields).map(([key, fields]) => ({ ...fields, id: index.documentIds[key] ?? '' })),
    )
  }

  search(query: string): Hit[] {
    const words = wordsOf(query)
      .filter((word) => !isStopWord(word))
      .slice(0, QUERY_WORDS_MAX)
    const concepts = this.conceptsOf(words)
    const pairs = words.slice(1).map((word, at): Concept => new Map([[`${stem(words[at] ?? '')} ${stem(word)}`, 1]]))
    const single = concepts.map((concept, at) => this.score(concept, isVague(words[at] ?? '') ? WEIGHTS.vague : 1))
    const all = [...single, ...pairs.map((pair) => this.score(pair, WEIGHTS.pair))]
    const isName = /^[\w.]+$/.test(query.trim()) && (words.length > 1 || this.vocabulary.get(words[0] ?? '')?.includes(' '))
    const scored = this.entries.flatMap(({ section, page }, at) => {
      const covered = sum(single.map(({ rarity, scores }) => (scores[at] ? rarity : 0)))
      if (covered === 0) return []
      const coverage = covered / sum(single.map(({ rarity }) => rarity))
      const weight =
        (PAGE_WEIGHTS.find(([pattern]) => pattern.test(page))?.[1] ?? 1) *
        (isName && defines(section, query.trim()) ? DEFINITION_WEIGHT : 1)
      const relevance = sum(all.map(({ rarity, scores }) => rarity * (scores[at] ?? 0)))
      return { section, page, score: relevance * Math.sqrt(coverage) * weight }
    })
    const repeats = new Map<string, number>()
    for (const hit of scored.toSorted((a, b) => b.score - a.score)) {
      const count = repeats.get(hit.page) ?? 0
      hit.score *= REPEAT_WEIGHT ** count
      repeats.set(hit.page, count + 1)
    }
    const match = this.highlights(query, concepts)
    return scored
      .toSorted((a, b) => b.score - a.score)
      .map(({ section: { id, title, titles } }) => ({ id, title, titles, match }))
  }

  private index(text: string): string {
    const { vocabulary } = this
    const words = wordsOf(text).filter((word) => !isStopWord(word))
    for (const word of words) if (!vocabulary.has(word)) vocabulary.set(word, stem(word))
    for (const name of namesIn(text))
      if (!vocabulary.has(name.toLowerCase())) vocabulary.set(name.toLowerCase(), termsOf(name).join(' '))
    return ` ${words.map((word) => vocabulary.get(word)).join(' ')} `
  }

  private conceptsOf(words: readonly string[]): Concept[] {
    const terms = words.map((word) => this.vocabulary.get(word) ?? stem(word))
    const known = new Set([...this.vocabulary.values(), ...synonyms.keys()])
    return words.map((word, at) => {
      const term = terms[at] ?? ''
      const isKnown = known.has(term)
      const concept: Concept = new Map()
      for (const [other, phrase] of this.vocabulary) {
        // The last word may still be unfinished.
        if (at === words.length - 1 && word.length > 1 && other.startsWith(word))
          concept.set(phrase, isKnown ? WEIGHTS.completion : WEIGHTS.guess)
        else if (!isKnown && isTypo(word, other)) concept.set(phrase, WEIGHTS.guess)
      }
      // The synonym of a phrase stands for each of its words.
      for (const phrase of [term, `${terms[at - 1]} ${term}`, `${term} ${terms[at + 1]}`]) {
        for (const [synonym, weight] of synonyms.get(phrase) ?? []) concept.set(synonym, weight)
      }
      return concept.set(term, 1)
    })
  }

  /** The concept's inverse document frequency times its importance, and how well each entry matches it. */
  private score(concept: Concept, importance: number): { rarity: number; scores: number[] } {
    let frequency = 0
    const scores = this.entries.map((entry) => {
      let best = 0
      let presence = 0
      for (const [phrase, weight] of concept) {
        const score = this.scorePhrase(entry, ` ${phrase} `)
        best = Math.max(best, weight * score)
        if (score > 0) presence = Math.max(presence, weight)
      }
      frequency += presence
      return best
    })
    return { rarity: frequency === 0 ? 0 : importance * Math.log(1 + scores.length / (frequency + 5)), scores }
  }

  private scorePhrase({ heading, parents, body }: Entry, phrase: string): number {
    const count = body.split(phrase).length - 1
    const inBody = count / (count + 0.6 + (0.6 * body.length) / this.meanLength)
    const inHeading = heading.includes(phrase) ? 0.6 + (0.4 * phrase.length) / heading.length : 0
    return inBody + inHeading + (parents.includes(phrase) ? 0.45 : 0)
  }

  /** A name is highlighted as a whole, because the excerpt scrolls to the first highlight. */
  private highlights(query: string, concepts: readonly Concept[]): Hit['match'] {
    const names = namesIn(query).filter((name) => this.vocabulary.get(name.toLowerCase())?.includes(' '))
    const matches = (term: string): boolean => concepts.some((concept) => (concept.get(term) ?? 0) > WEIGHTS.completion)
    const words = [...this.vocabulary].flatMap(([word, term]) => (word.length > 2 && matches(term) ? word : []))
    return Object.fromEntries([query.trim(), ...(names.length > 0 ? names : words)].map((word) => [word, true]))
  }
}

/** Whether the name is the section's heading, or a table cell, which has a line of its own. */
function defines({ title, text }: Section, name: string): boolean {
  return `\n${title}\n${title.split('.').at(-1)}\n${text}\n`.toLowerCase().includes(`\n${name.toLowerCase()}\n`)
}

function namesIn(text: string): string[] {
  return text.match(/\b[A-Z]?[a-z]+[A-Z][A-Za-z]*/g) ?? []
}

/** Whether one letter is wrong, missing, extra, or swapped with the next. Short words have too many such neighbours. */
function isTypo(typed: string, word: string): boolean {
  if (typed.length < 5 || Math.abs(typed.length - word.length) > 1) return false
  let at = 0
  while (at < typed.length && typed[at] === word[at]) at++
  const a = typed.slice(at)
  const b = word.slice(at)
  return a.slice(1) === b.slice(1) || a.slice(1) === b || a === b.slice(1) || `${a[1]}${a[0]}${a.slice(2)}` === b
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
