import { type Scenario, scenarioWithFeatures } from '@tskeeper/simulator'
import { PlaybackController } from '../src/page/playback-controller.ts'

/** A player at a link, and the link that it has written last. */
export async function open(text: string) {
  const address = { text }
  const player = new PlaybackController()
  player.onLink = (written) => Object.assign(address, { text: written })
  await player.open(text)
  return { player, address }
}

/** Plays all steps of a lesson without looking at the run in between. */
export async function playLesson(id: string, seed = 1) {
  const { player, address } = await open(`#view=${id}&seed=${seed}`)
  for (const _ of player.sandbox?.steps ?? []) {
    await player.act(['step'])
    await player.finish()
  }
  const progress = player.sandbox?.progress ?? []
  return { player, address, progress, findings: progress.map(({ finding }) => finding) }
}

/** A scenario that fails, because its servers close connections although it demands that they keep them. */
export function failingScenario(): Scenario {
  const scenario = scenarioWithFeatures(4, 'five-voters', 'reads', 'mixed')
  const faults = [{ kind: 'partition', servers: [1, 2], isOneWay: false, atMs: 1000, durationMs: 8000 } as const]
  return { ...scenario, faults, mustKeepConnections: true, calmMs: 9000 }
}
