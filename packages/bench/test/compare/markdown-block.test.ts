import { expect, test } from 'vitest'
import { ENSEMBLE_RESULTS_BLOCK, replaceMarkdownBlock, STANDALONE_RESULTS_BLOCK } from '../../src/compare/markdown-block.ts'

const BEGIN = STANDALONE_RESULTS_BLOCK.begin
const END = STANDALONE_RESULTS_BLOCK.end

test('only the text between the marks is replaced, and replacing it again changes nothing', () => {
  const page = `# Title\n\n${BEGIN}\nold\n${END}\n\nThe end.\n`
  const once = replaceMarkdownBlock(page, 'new\n', STANDALONE_RESULTS_BLOCK)
  expect(once).toBe(`# Title\n\n${BEGIN}\n\nnew\n\n${END}\n\nThe end.\n`)
  expect(replaceMarkdownBlock(once, 'new', STANDALONE_RESULTS_BLOCK)).toBe(once)
})

test('a page without marks gets them, in a chapter at its end', () => {
  const once = replaceMarkdownBlock('# Title\n', 'new', STANDALONE_RESULTS_BLOCK)
  expect(once).toBe(`# Title\n\n## Figures\n\n${BEGIN}\n\nnew\n\n${END}\n`)
  expect(replaceMarkdownBlock(once, 'new', STANDALONE_RESULTS_BLOCK)).toBe(once)
})

test('a page with the marks the wrong way round, or only one of them, is refused', () => {
  expect(() => replaceMarkdownBlock(`${END}\n${BEGIN}\n`, 'new', STANDALONE_RESULTS_BLOCK)).toThrow('in this order')
  expect(() => replaceMarkdownBlock(`${END}\n`, 'new', STANDALONE_RESULTS_BLOCK)).toThrow('in this order')
  expect(() => replaceMarkdownBlock(`${BEGIN}\n`, 'new', STANDALONE_RESULTS_BLOCK)).toThrow('in this order')
})

test('a page can hold the figures of both single servers and ensembles', () => {
  const page = replaceMarkdownBlock(
    replaceMarkdownBlock('# Title\n', 'servers', STANDALONE_RESULTS_BLOCK),
    'ensembles',
    ENSEMBLE_RESULTS_BLOCK,
  )
  const again = replaceMarkdownBlock(
    replaceMarkdownBlock(page, 'ensembles, too', ENSEMBLE_RESULTS_BLOCK),
    'new servers',
    STANDALONE_RESULTS_BLOCK,
  )
  expect(again).toBe(page.replace('\nensembles\n', '\nensembles, too\n').replace('\nservers\n', '\nnew servers\n'))
})
