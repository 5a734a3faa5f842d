// The settings of VitePress. scripts/build-site.ts writes the pages and site.json.

import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { anchorOf } from '../../scripts/manual.ts'

const { base, outDir, sidebar } = JSON.parse(readFileSync(new URL('../pages/site.json', import.meta.url), 'utf8'))

/** Whether the columns fit side by side on a phone, which has about 42 characters. Prose needs more than its longest word. */
function fitsPhone(columns, texts) {
  const widths = Array(columns).fill(0)
  for (const [index, text] of texts.entries()) {
    const longestWord = Math.max(...text.split(' ').map(({ length }) => length))
    widths[index % columns] = Math.max(widths[index % columns], longestWord, Math.min(text.length / 5, 18))
  }
  return widths.reduce((total, width) => total + width + 3, 0) <= 42
}

/**
 * Gives the cells of a wide table their headings, so that the style can show each row as a block: in every window if the table has
 * many columns and long texts (`data-heading`), and otherwise only on a phone (`data-label`).
 */
function markRecords({ tokens }) {
  for (const [start, table] of tokens.entries()) {
    if (table.type !== 'table_open') continue
    const end = tokens.findIndex(({ type }, index) => index > start && type === 'table_close')
    const cellsOf = (type) =>
      tokens.slice(start, end).flatMap((cell, at) => (cell.type === type ? { cell, text: tokens[start + at + 1].content } : []))
    const headings = cellsOf('th_open')
    const cells = cellsOf('td_open')
    const isRecords = headings.length >= 5 && cells.some(({ text }) => text.length > 100)
    const texts = [...headings, ...cells].map(({ text }) => text.replaceAll(/\]\([^)]*\)|[`*[]/g, ''))
    if (!isRecords && fitsPhone(headings.length, texts)) continue
    const attribute = isRecords ? 'data-heading' : 'data-label'
    for (const [index, { cell }] of cells.entries()) cell.attrSet(attribute, texts[index % headings.length])
  }
}

/** The copy button takes the text of a block, except `.vp-copy-ignore`. For a terminal session, give it only the commands. */
const COPY_COMMANDS = {
  pre(block) {
    if (!this.source.startsWith('$ ')) return
    const commands = this.source.match(/(?<=^\$ )(?:.*\\\n)*.*/gm)
    this.addClassToHast(block.children[0], 'vp-copy-ignore')
    const text = { type: 'text', value: commands.join('\n') }
    block.children.push({ type: 'element', tagName: 'span', properties: { hidden: true }, children: [text] })
  },
}

export default {
  title: 'tskeeper',
  description: 'A coordination service that is compatible with Apache ZooKeeper',
  srcDir: 'pages',
  base,
  outDir,
  head: [['link', { rel: 'icon', href: `${base}icon.svg` }]],
  // Addresses of the reader's own server.
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    // The pages are written for GitHub: headings keep its ids, and braces are text.
    anchor: { slugify: anchorOf },
    attrs: { disable: true },
    // The default themes have colours below the contrast of 4.5 that WCAG asks of text.
    theme: { light: 'github-light-high-contrast', dark: 'github-dark-default' },
    codeTransformers: [COPY_COMMANDS],
    config(markdown) {
      markdown.core.ruler.push('records', markRecords)
      for (const rule of ['text', 'code_inline']) {
        const render = markdown.renderer.rules[rule]
        markdown.renderer.rules[rule] = (...words) => {
          const html = render(...words)
          return html.includes('{{') ? `<span v-pre>${html}</span>` : html
        }
      }
    },
  },
  vite: {
    // The largest file is the index of the search, which is loaded only for a search.
    build: { chunkSizeWarningLimit: 2000 },
    resolve: { alias: { minisearch: fileURLToPath(new URL('../search/search.ts', import.meta.url)) } },
  },
  themeConfig: {
    logo: { src: '/icon.svg', alt: '' },
    nav: [
      { text: 'Manual', link: '/docs/' },
      // With a target, the browser loads the page, and VitePress does not look for it among its own.
      { text: 'Playground', link: '/playground.html', target: '_self' },
    ],
    sidebar,
    outline: [2, 3],
    search: {
      provider: 'local',
      // VitePress only stores the sections. search/search.ts indexes and ranks them in the browser.
      options: { detailedView: true, miniSearch: { options: { fields: [], storeFields: ['title', 'titles', 'text'] } } },
    },
  },
}
