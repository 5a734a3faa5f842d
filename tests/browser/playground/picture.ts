// Part of `npm run docs:pictures`: takes the screenshot of the playground that the README and the page of concepts show.

import { fileURLToPath } from 'node:url'
import { openPlayground } from './browser.ts'

await using playground = await openPlayground()
await playground.page.emulateMedia({ reducedMotion: 'no-preference' })
await playground.page.setViewportSize({ width: 1280, height: 802 })
await playground.open('#view=write&at=2051&do=[[2000,"step"],[2040,"step"]]')
const path = fileURLToPath(new URL('../../../docs/pictures/playground.png', import.meta.url))
// Otherwise the link of the previous lesson may still be fading.
await playground.page.screenshot({ path, animations: 'disabled' })
