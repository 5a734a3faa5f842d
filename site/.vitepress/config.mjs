// The settings of VitePress. scripts/build-site.ts writes the pages and site.json.

import { readFileSync } from 'node:fs'
import { anchorOf } from '../../scripts/manual.ts'

const { base, outDir, sidebar } = JSON.parse(readFileSync(new URL('../pages/site.json', import.meta.url), 'utf8'))

/** A table with many columns and long texts fits no window. So its cells get their headings, and the style shows each row as a block. */
function markRecords({ tokens }) {
  for (const [start, table] of tokens.entries()) {
    if (table.type !== 'table_open') continue
    const end = tokens.findIndex(({ type }, index) => index > start && type === 'table_close')
    const cellsOf = (type) =>
      tokens.slice(start, end).flatMap((cell, at) => (cell.type === type ? { cell, text: tokens[start + at + 1].content } : []))
    const [headings, cells] = [cellsOf('th_open'), cellsOf('td_open')]
    if (headings.length < 5 || !cells.some(({ text }) => text.length > 150)) continue
    for (const [index, { cell }] of cells.entries()) cell.attrSet('data-heading', headings[index % headings.length].text)
  }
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
  // The largest file is the index of the search, which is loaded only for a search.
  vite: { build: { chunkSizeWarningLimit: 2000 } },
  themeConfig: {
    logo: { src: '/icon.svg', alt: '' },
    nav: [
      { text: 'Manual', link: '/docs/' },
      // With a target, the browser loads the page, and VitePress does not look for it among its own.
      { text: 'Playground', link: '/playground.html', target: '_self' },
    ],
    sidebar,
    outline: [2, 3],
    search: { provider: 'local', options: { detailedView: true } },
  },
}
