// The panel beside the picture: a lesson, the settings of free play, or the choice of a simulator's run.

import type { JSX } from 'preact'
import type { Lesson } from '../lessons/lesson.ts'
import { formatPermalink, LESSONS, type Permalink, SEED_MAX } from '../permalink.ts'
import { secondsText } from '../run/format.ts'
import type { Sandbox } from '../run/sandbox.ts'
import { SimulatorRun } from '../run/simulator-run.ts'
import { Button, EscapedText, MarkupParagraph, Select } from './controls.tsx'
import type { PlaybackController } from './playback-controller.ts'

type Props = { readonly player: PlaybackController }

export function GuidePanel({ player }: Props): JSX.Element {
  const { run, sandbox, link } = player
  const lesson = LESSONS.find(({ id }) => id === link.view)
  return (
    <section class="panel guide" aria-labelledby="guide">
      {run instanceof SimulatorRun && <SimulatorGuide player={player} run={run} />}
      {sandbox && (lesson ? <LessonGuide player={player} lesson={lesson} run={sandbox} /> : <FreeGuide player={player} />)}
    </section>
  )
}

function LessonGuide({ player, lesson, run }: Props & { readonly lesson: Lesson; readonly run: Sandbox }): JSX.Element {
  const passed = run.progress.filter(({ status }) => status === 'passed')
  const step = lesson.steps[passed.length]
  const hasFailed = run.progress.at(-1)?.status === 'failed'
  const next = LESSONS[LESSONS.indexOf(lesson) + 1]
  // The button "Start again" vanishes, so the main button takes over the keyboard's focus.
  const again = (): void => void restart(player, {}).then(() => document.getElementById('next')?.focus())
  const latest = run.isInStep
    ? run.recentEvents(4).filter(({ atMs }) => atMs > 0 && atMs >= Number(run.progress.at(-1)?.beganMs))
    : []
  const begin = (): void => {
    // Scroll the lesson to the top on a phone, where the diagram is below it.
    if (matchMedia('(max-width: 860px)').matches) document.getElementById('guide')?.scrollIntoView()
    void player.act(['step'])
  }
  // One button serves all steps, so that it keeps the keyboard's focus.
  let label = step?.button
  let onClick = begin
  if (hasFailed) [label, onClick] = ['Start this lesson again', again]
  else if (run.isInStep && !player.isPlaying) [label, onClick] = ['Continue', () => void player.toggle()]
  else if (run.isInStep) [label, onClick] = ['Skip to the result', () => void player.finish()]
  else if (!step)
    [label, onClick] = [next ? `Next: ${next.name}` : 'Next: Free play', () => location.assign(`#view=${next?.id ?? 'free'}`)]
  return (
    <>
      <h2 id="guide">{lesson.title}</h2>
      <div class="result" role="status">
        {passed.length > 0 && !run.isInStep && !hasFailed && <p class="finding">{passed.at(-1)?.finding}</p>}
        {hasFailed && <p class="problem-box">The expected result did not come. Your own actions may have changed the run.</p>}
      </div>
      <div>
        <h3>{step ? `Step ${passed.length + 1} of ${lesson.steps.length}` : 'What you have seen'}</h3>
        <MarkupParagraph text={step?.text ?? lesson.summary} />
      </div>
      <div class="row">
        <Button id="next" class={run.isInStep && player.isPlaying ? '' : 'main'} run={onClick}>
          {label}
        </Button>
        {run.progress.length > 0 && !hasFailed && (
          <Button class="quiet" run={again}>
            Start again
          </Button>
        )}
      </div>
      <ul class="latest">
        {latest.map(({ who, text }, index) => (
          <li key={index}>
            <b>{who}</b> <EscapedText text={text} />
          </li>
        ))}
      </ul>
    </>
  )
}

/** Starts another run. It replaces the page's address, so the browser's Back cannot return to the visitor's own actions: ask first. */
async function restart(player: PlaybackController, changes: Partial<Permalink>): Promise<void> {
  const hasOwnActions = player.link.actions.some(([, verb]) => verb !== 'step')
  if (!hasOwnActions || confirm('Start again? This run and its data will be lost.'))
    await player.open(formatPermalink({ ...player.link, actions: [], atMs: 0, messageId: null, ...changes }))
  // Rendering puts a list's old choice back.
  else player.onChange()
}

function SeedForm({ player }: Props): JSX.Element {
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    event.submitter?.focus()
    const form = event.currentTarget as HTMLFormElement
    // If the visitor keeps the run, the field shows its seed again.
    void restart(player, { seed: Number(new FormData(form).get('seed')) }).then(() => form.reset())
  }
  const { seed } = player.link
  return (
    <form class="row seed" onSubmit={onSubmit}>
      <label>
        Seed <input key={seed} name="seed" type="number" min={0} max={SEED_MAX} defaultValue={seed} required />
      </label>
      <button type="submit">Start again</button>
    </form>
  )
}

function FreeGuide({ player }: Props): JSX.Element {
  const choice = (name: 'voters' | 'observers', options: [number, string][]): JSX.Element => (
    <Select
      label={name}
      value={player.link[name]}
      options={options}
      onChange={(count) => restart(player, { [name]: Number(count) })}
    />
  )
  return (
    <>
      <h2 id="guide">Start another ensemble</h2>
      <MarkupParagraph text="*Voters* elect the leader, and a majority of them must store each write. An *observer* has a copy of the data and serves clients, but does not vote. The *seed* decides the random delays." />
      <div class="row">
        {choice(
          'voters',
          [3, 4, 5].map((count) => [count, `${count} voters`]),
        )}
        {choice('observers', [
          [0, 'no observer'],
          [1, '1 observer'],
        ])}
      </div>
      <SeedForm player={player} />
    </>
  )
}

function SimulatorGuide({ player, run }: Props & { readonly run: SimulatorRun }): JSX.Element {
  const { outcome } = run
  const open = (files: FileList | null): void => void (files?.[0] && player.openFile(files[0]))
  return (
    <>
      <h2 id="guide">
        Simulator: <EscapedText text={player.file?.name ?? `seed ${player.link.seed}`} />
      </h2>
      <MarkupParagraph text="This is a run of `npm run sim`, with its faults, clients and checks. It stops at the first broken guarantee, and you can step back from there." />
      <SeedForm player={player} />
      <label class="file">
        Or a scenario's file: <input type="file" onChange={({ currentTarget }) => open(currentTarget.files)} />
      </label>
      <Button id="next" class="main" run={() => player.finish()}>
        Run to the failure or the end
      </Button>
      <div class="result" role="status">
        {outcome && (
          <p class={outcome.failure ? 'problem-box' : 'finding'}>
            {outcome.failure ? 'Failed' : 'Passed'} at {secondsText(outcome.virtualMs)}.{' '}
            <EscapedText text={outcome.failure?.message ?? `${outcome.committedCount} transactions were committed.`} />
          </p>
        )}
      </div>
    </>
  )
}
