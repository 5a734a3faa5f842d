import { render } from 'preact'
import { App } from './app.tsx'
import { Player } from './player.ts'

/** After a break, as in a hidden tab, time continues without a jump. */
const FRAME_MS_MAX = 100

// Refused connections make thousands of errors, whose stacks nobody reads.
Error.stackTraceLimit = 0

const player = new Player()
player.onChange = () => render(<App player={player} />, document.body)
player.onLink = (text) => history.replaceState(null, '', text)

let lastMs = 0
function onFrame(nowMs: number): void {
  void player.frame(Math.min(nowMs - lastMs, FRAME_MS_MAX))
  lastMs = nowMs
  requestAnimationFrame(onFrame)
}

addEventListener('hashchange', ({ newURL }) => void player.open(new URL(newURL).hash))
void player.open(location.hash)
requestAnimationFrame(onFrame)
