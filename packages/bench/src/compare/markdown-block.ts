/** A block of figures in a page: the marks around the text that `--markdown` replaces, and the heading for a new block. */
export interface MarkdownBlock {
  readonly begin: string
  readonly end: string
  readonly heading: string
}

/** The Markdown block that holds the results for standalone servers. */
export const STANDALONE_RESULTS_BLOCK: MarkdownBlock = {
  begin: '<!-- comparison begin -->',
  end: '<!-- comparison end -->',
  heading: '## Figures',
}

/** The Markdown block that holds the results for ensembles. */
export const ENSEMBLE_RESULTS_BLOCK: MarkdownBlock = {
  begin: '<!-- comparison ensemble begin -->',
  end: '<!-- comparison ensemble end -->',
  heading: '## Figures of ensembles',
}

/** Replaces the text between the two marks and keeps the rest of the page. A page without marks gets a new chapter at its end. */
export function replaceMarkdownBlock(page: string, text: string, marks: MarkdownBlock): string {
  const begin = page.indexOf(marks.begin)
  const end = page.indexOf(marks.end)
  const block = `${marks.begin}\n\n${text.trim()}\n\n${marks.end}`
  if (begin < 0 && end < 0) return `${page.trimEnd()}\n\n${marks.heading}\n\n${block}\n`
  if (begin < 0 || end < begin) throw new Error(`the page needs ${marks.begin} and ${marks.end}, in this order, or neither`)
  return page.slice(0, begin) + block + page.slice(end + marks.end.length)
}
