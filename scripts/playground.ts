// `npm run playground`: builds release/playground.html, and prints its address.

import { mkdirSync, writeFileSync } from 'node:fs'
import { readCommandLine } from '@tskeeper/harness/command-line'
import { playgroundPage } from './build/playground-page.ts'

readCommandLine('usage: playground\n\nBuilds release/playground.html, and prints its address.', {}, () => undefined)

const file = new URL('../release/playground.html', import.meta.url)
mkdirSync(new URL('.', file), { recursive: true })
writeFileSync(file, await playgroundPage())
console.log(file.href)
