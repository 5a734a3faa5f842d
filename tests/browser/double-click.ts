import type { Locator } from 'playwright-core'

/** Playwright's `dblclick` may outrun the page. This double click lets the page `settle` after each click, as a user's does. */
export async function doubleClick(target: Locator, settle: () => Promise<unknown>): Promise<void> {
  const { mouse } = target.page()
  await target.hover()
  for (const clickCount of [1, 2]) {
    await mouse.down({ clickCount })
    await mouse.up({ clickCount })
    await settle()
  }
}
