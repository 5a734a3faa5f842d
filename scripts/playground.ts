// `npm run playground`: builds release/playground.html, and prints its address.

import { mkdirSync, writeFileSync } from 'node:fs'
import { playgroundPage } from './bundle-playground.ts'

const file = new URL('../release/playground.html', import.meta.url)
mkdirSync(new URL('.', file), { recursive: true })
writeFileSync(file, await playgroundPage())
console.log(file.href)
