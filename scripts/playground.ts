// `npm run playground`: builds release/playground.html, and prints its address.

import { mkdirSync, writeFileSync } from 'node:fs'
import { readCommandLine } from '../packages/bench/src/command-line.ts'
import { playgroundPage } from './bundle-playground.ts'

readCommandLine('usage: playground\n\nBuilds release/playground.html, and prints its address.', {}, () => undefined)

const file = new URL('../release/playground.html', import.meta.url)
mkdirSync(new URL('.', file), { recursive: true })
writeFileSync(file, await playgroundPage())
console.log(file.href)
