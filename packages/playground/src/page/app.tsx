import type { JSX } from 'preact'
import { LESSONS } from '../permalink.ts'
import { EscapedText } from './controls.tsx'
import { EnsembleDiagram, PlaybackControls } from './ensemble-diagram.tsx'
import { EventLists, MessageDetails } from './event-lists.tsx'
import { GuidePanel } from './guide-panel.tsx'
import type { PlaybackController } from './playback-controller.ts'
import { ClientCards, ServerCard } from './server-and-client-cards.tsx'

const INTRODUCTION =
  'How do servers keep the same data while some fail? Real ZooKeeper-compatible servers run in this tab, on a simulated network.'
const LINK_HINT = 'The address of this page holds the seed, your actions and the time, so a link shows what you see.'
const FILE_HINT = 'A link cannot hold a scenario’s file, so share the file.'
/** The link to the manual. It exists only if the page is part of the manual's site. */
const MANUAL_URL = document.querySelector<HTMLLinkElement>('link[rel=help]')?.href
const VIEWS = [...LESSONS.map(({ id, name }, index) => [id, `${index + 1}. ${name}`]), ['free', 'Free play']] as const
/** Following the link of the open view would discard its run. */
const CURRENT_VIEW = { 'aria-current': 'page', onClick: (event: Event) => event.preventDefault() } as const

export function App({ player }: { readonly player: PlaybackController }): JSX.Element {
  const { run, link, sandbox, selectedMessage: selected } = player
  const onSelect = (messageId: number): void => {
    void player.select({ messageId })
    void player.pause()
  }
  const isFree = link.view === 'free'
  const guide = <GuidePanel player={player} />
  const clients = sandbox && <ClientCards key={link.view} player={player} run={sandbox} />
  return (
    <>
      <header>
        <h1>tskeeper playground</h1>
        <p class="faint">{INTRODUCTION}</p>
        {MANUAL_URL !== undefined && <a href={MANUAL_URL}>Manual</a>}
        <nav aria-label="Lessons">
          {VIEWS.map(([id, name]) => (
            <a key={id} href={`#view=${id}`} {...(id === link.view && CURRENT_VIEW)}>
              {name}
            </a>
          ))}
        </nav>
      </header>
      <main aria-busy={player.pendingCount > 0}>
        {player.problem !== '' && (
          <p class="problem-box wide" role="alert">
            <EscapedText text={player.problem} />
          </p>
        )}
        {run === null ? (
          <p class="waiting wide">Starting the servers…</p>
        ) : (
          <>
            {isFree ? clients : guide}
            <section class="panel stage" aria-label="The servers, their clients, and the messages between them">
              <EnsembleDiagram run={run} hasHeartbeats={link.hasHeartbeats} selectedId={selected?.id} onSelect={onSelect} />
              <PlaybackControls player={player} run={run} />
              {selected && <MessageDetails message={selected} onClose={() => void player.select({ messageId: null })} />}
            </section>
            <div class="wide servers">
              {run.members.map((one) => (
                <ServerCard key={one.id} player={player} member={one} />
              ))}
            </div>
            <div class="wide lower">
              {isFree ? guide : clients}
              <EventLists run={run} onSelect={onSelect} />
            </div>
          </>
        )}
      </main>
      <footer class="hint">
        {player.file === null ? LINK_HINT : FILE_HINT} Seed {link.seed}, hash <code id="hash">{run?.hash}</code>. For
        contributors: <a href="#view=simulator">open a run of the simulator</a>.
      </footer>
    </>
  )
}
