import { render } from 'preact'
import { ignoreDoubleClicks } from '../../../console/src/layout/double-clicks.ts'
import { keepFocus } from '../../../console/src/layout/keep-focus.ts'
import { App } from './app.tsx'
import { PlaybackController } from './playback-controller.ts'

/** The maximum duration counted for one frame, so that time does not jump after the tab was hidden. */
const FRAME_MS_MAX = 100

// Disable stack traces, because refused connections create thousands of errors whose stacks are never read.
Error.stackTraceLimit = 0

const player = new PlaybackController()
player.onChange = () => render(<App player={player} />, document.body)
player.onLink = (text) => history.replaceState(null, '', text)

let lastMs = 0
function onFrame(nowMs: number): void {
  void player.frame(Math.min(nowMs - lastMs, FRAME_MS_MAX))
  lastMs = nowMs
  requestAnimationFrame(onFrame)
}

ignoreDoubleClicks()
keepFocus()
addEventListener('hashchange', ({ newURL }) => void player.open(new URL(newURL).hash))
void player.open(location.hash)
requestAnimationFrame(onFrame)
