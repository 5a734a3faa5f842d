// The state of each server and client, and the controls that act on them.

import { asError } from '@tskeeper/protocol/basics'
import type { Machine } from '@tskeeper/simulator'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { parseCommand } from '../run/commands.ts'
import { abbreviateUuidsInPath, zxidText } from '../run/format.ts'
import type { Link } from '../run/links.ts'
import type { Sandbox, SandboxAction } from '../run/sandbox.ts'
import type { ServerInspector } from '../run/server-inspector.ts'
import { Button, EscapedText, MarkupParagraph, Select } from './controls.tsx'
import { memberStateLabel } from './ensemble-diagram.tsx'
import type { PlaybackController } from './playback-controller.ts'

const ENTRIES_SHOWN = 4
const NODES_SHOWN = 40
const TREE_AHEAD = 'no reads until a leader says which changes are committed'
const PLAIN_TEXT = { autocapitalize: 'off', autocomplete: 'off', spellcheck: false } as const

type Props = { readonly player: PlaybackController; readonly run: Sandbox }

export function ServerCard({ player, member }: Pick<Props, 'player'> & { readonly member: ServerInspector }): JSX.Element {
  const log = member.log(ENTRIES_SHOWN)
  const tree = member.isTreeAhead ? [] : member.tree(NODES_SHOWN)
  const state = memberStateLabel(member)
  return (
    <section class="panel server-card" aria-label={`Server ${member.id}`}>
      <div class="row">
        <h2>Server {member.id}</h2>
        <span class="badge" data-state={state}>
          {state}
        </span>
        <small>
          epoch <b>{member.epoch}</b>, last zxid <b>{zxidText(member.lastZxid)}</b>
        </small>
      </div>
      <h3>Log: the latest changes on its disk</h3>
      <ol class="log">
        {log.length === 0 && <li class="nothing">{member.lastZxid > 0 ? 'empty: its data came in a snapshot' : 'empty'}</li>}
        {log.map(({ zxid, text }) => (
          <li key={zxid} class={zxid <= member.committedZxid ? '' : 'open'}>
            <code>{zxidText(zxid)}</code>
            <EscapedText text={abbreviateUuidsInPath(text)} />
            <small>{zxid <= member.committedZxid ? 'committed' : 'uncommitted'}</small>
          </li>
        ))}
      </ol>
      <h3>Tree: the data that clients read</h3>
      <ul class="tree" tabIndex={(tree?.length ?? 0) > 6 ? 0 : undefined}>
        {!tree?.length && <li class="nothing">{tree === null ? 'not in memory' : member.isTreeAhead ? TREE_AHEAD : 'empty'}</li>}
        {tree?.map(({ path, data, isEphemeral }) => (
          <li key={path}>
            <code>
              <EscapedText text={abbreviateUuidsInPath(path)} />
            </code>
            {data !== '' && <EscapedText text={`"${data}"`} />}
            {isEphemeral && <small>ephemeral</small>}
          </li>
        ))}
        {tree?.length === NODES_SHOWN && <li class="nothing">at most {NODES_SHOWN} nodes are shown</li>}
      </ul>
      {player.sandbox && (
        <Controls player={player} run={player.sandbox} machine={member.machine} canLead={state === 'follower'} />
      )}
    </section>
  )
}

const idOf = ({ name }: Machine): string => name.split(' ')[1] ?? ''

function Controls({
  player,
  run,
  machine,
  canLead,
}: Props & { readonly machine: Machine; readonly canLead?: boolean }): JSX.Element {
  const button = (label: string, verb: Extract<SandboxAction, { length: 2 }>[0], isEnabled = true): JSX.Element => (
    <Button
      aria-label={`${label}: ${machine.name}`}
      aria-disabled={!isEnabled}
      run={() => isEnabled && player.act([verb, idOf(machine)])}
    >
      {label}
    </Button>
  )
  return (
    <div class="row controls">
      {machine.isUp ? button('Kill', 'kill') : button('Start', 'start')}
      {machine.isHeldUp ? button('Resume', 'resume') : button('Pause', 'pause', machine.isUp)}
      {run.links.canRejoin(machine) ? button('Reconnect', 'rejoin') : button('Cut off', 'isolate')}
      {canLead !== undefined && button('Make leader', 'lead', canLead)}
    </div>
  )
}

export function ClientCards({ player, run }: Props): JSX.Element {
  const letter = player.link.client
  const [problem, setProblem] = useState('')
  const client = run.client(letter)
  const onSubmit = (event: Event): void => {
    event.preventDefault()
    const form = event.currentTarget as HTMLFormElement
    const line = form.querySelector('input')?.value.trim() ?? ''
    try {
      parseCommand(line)
      if (!client.machine.isUp) throw new Error(`Client ${letter} is off. Start it first.`)
      void player.act(['type', letter, line])
      form.reset()
      setProblem('')
    } catch (error) {
      setProblem(asError(error).message)
    }
  }
  return (
    <section class="panel clients" aria-labelledby="clients">
      <h2 id="clients">Try it yourself</h2>
      {run.steps.length === 0 && (
        <p>Type commands, and kill, pause or cut off servers. Can you make them lose a committed write?</p>
      )}
      <div class="row">
        <Select
          label="Client"
          value={letter}
          options={run.clients.map((one) => [one.letter, `Client ${one.letter}`])}
          onChange={(one) => player.select({ client: one })}
        />
        <Controls player={player} run={run} machine={client.machine} />
      </div>
      <form class="row" onSubmit={onSubmit}>
        <input name="line" aria-label={`Command for client ${letter}`} placeholder="create /a hello" {...PLAIN_TEXT} />
        <button type="submit">Send</button>
      </form>
      {problem !== '' && (
        <p class="problem-box" role="alert">
          <EscapedText text={problem} />
        </p>
      )}
      <ul class="calls" aria-live="polite">
        {client.calls.slice(-ENTRIES_SHOWN).map(({ line, result, error }, index) => (
          <li key={index}>
            <EscapedText text={`${line} → ${result ?? (error === null ? 'waiting…' : `fails: ${error}`)}`} />
          </li>
        ))}
      </ul>
      <div class="hint">
        <MarkupParagraph text="`create /a text`, `create -e /a` (ephemeral), `create -s /a` (numbered), `get /a`, `get -w /a` (watches), `ls /`, `set /a text`, `delete /a`, `sync`, `lock /a`, `unlock`" />
      </div>
      <LinkCutter player={player} run={run} />
    </section>
  )
}

const nameOf = ({ from, to }: Link): string => `${from.name} – ${to.name}`

function LinkCutter({ player, run }: Props): JSX.Element {
  const links = run.links.all
  // The choice outlives the run, and in another ensemble the same position is another link.
  const [chosenName, choose] = useState('')
  const link = (links.find((one) => nameOf(one) === chosenName) ?? links[0]) as Link
  const isCut = run.links.isCut(link)
  const isAnyCut = links.some((one) => run.links.isCut(one))
  const options = links.map(nameOf).map((name) => [name, name] as const)
  return (
    <div class="row">
      <Select label="Link" value={nameOf(link)} options={options} onChange={choose} />
      <Button run={() => player.act([isCut ? 'mend' : 'cut', idOf(link.from), idOf(link.to)])}>
        {isCut ? 'Repair' : 'Cut'} this link
      </Button>
      <Button aria-disabled={!isAnyCut} run={() => isAnyCut && player.act(['heal'])}>
        Repair all links
      </Button>
    </div>
  )
}
