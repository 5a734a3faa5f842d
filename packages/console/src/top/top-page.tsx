import {
  type ClientLoad,
  type Gathered,
  type SubtreeSize,
  type TopReport,
  TopViewer,
} from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { useQuery } from '../api/use-query.ts'
import { NoReply, OutdatedAlert } from '../layout/error-message.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { bytesText, compactNumberText, countText, durationText } from '../text/quantities.ts'

/** The polling period equals the members' two-second measurement, so that no changes fall between two requests. */
const PERIOD_MS = 2000

type Cell = JSX.Element | string

/** The view of `tskeeper top`: the busiest clients, and the busiest, fastest growing and largest subtrees. */
export function TopPage(): JSX.Element {
  const [viewer] = useState(() => new TopViewer())
  const { reply, error } = useQuery<Gathered<TopReport>>('members/top', {}, PERIOD_MS, 'request')
  const view = useMemo(() => (reply?.answers.length ? viewer.next(reply.answers.map((answer) => answer.reply)) : null), [reply])
  if (reply === null) return <NoReply error={error} text="Measuring…" />
  return (
    <>
      <header class="page-head">
        <h1>{view === null ? 'Top' : `${compactNumberText(view.requests)} requests per second`}</h1>
        <p>Measured every two seconds while this page is open. A subtree's figures leave out the listed subtrees below it.</p>
      </header>
      <OutdatedAlert error={error} />
      <AbsentMembers absent={reply.absent} missing="clients" />
      {view !== null && (
        <div class="top-tables">
          <Table
            title="Busiest clients"
            head={['Client', 'Requests/s', 'In/s', 'Out/s', 'Watches', 'Connections', 'New/s', 'Busiest session']}
            rows={view.clients.map(clientRow)}
            ifEmpty="No clients."
          />
          <Table
            title="Busiest subtrees"
            head={['Subtree', 'Reads/s', 'Writes/s']}
            rows={view.busiest.map(({ path, reads, writes }) => [
              pathCell(path),
              compactNumberText(reads),
              compactNumberText(writes),
            ])}
            ifEmpty="No requests for nodes."
          />
          <Table
            title={`Growing in the last ${durationText(view.growth_seconds * 1000)}`}
            head={['Subtree', 'Nodes/s', 'Data/s']}
            rows={view.growing.map((row) => sizeRow(row, compactNumberText))}
            ifEmpty="Nothing grows."
          />
          <Table
            title="Largest subtrees"
            head={['Subtree', 'Nodes', 'Data']}
            rows={(view.largest ?? []).map((row) => sizeRow(row, countText))}
            ifEmpty="The tree is still being counted."
          />
        </div>
      )}
    </>
  )
}

function clientRow(client: ClientLoad): Cell[] {
  const { address, user, requests, busiest_session: session } = client
  return [
    <>
      <code>{address}</code> {user === null ? hidden('user') : <EscapedText text={user} />}
    </>,
    compactNumberText(requests),
    ...[client.bytes_in, client.bytes_out].map(signedBytesText),
    ...[client.watches, client.connections].map(countText),
    compactNumberText(client.new_connections),
    session === null ? (
      ''
    ) : (
      <>
        <a href={routeHash({ page: 'sessions', id: session.id })}>
          <code>{session.id}</code>
        </a>{' '}
        {requests > 0 && <small>{Math.round((100 * session.requests) / requests)} %</small>}
      </>
    ),
  ]
}

function sizeRow({ path, nodes, bytes }: SubtreeSize, nodesText: (nodes: number) => string): Cell[] {
  return [pathCell(path), `${nodes < 0 ? '-' : ''}${nodesText(Math.abs(nodes))}`, signedBytesText(bytes)]
}

function signedBytesText(bytes: number): string {
  return `${bytes <= -0.5 ? '-' : ''}${bytesText(Math.round(Math.abs(bytes)))}`
}

function pathCell(path: string | null): Cell {
  if (path === null) return hidden('nodes')
  return (
    <a href={routeHash({ page: 'tree', path })}>
      <code>
        <EscapedText text={path} />
      </code>
    </a>
  )
}

function hidden(what: string): JSX.Element {
  return <small>hidden {what}: see “Reading as”</small>
}

interface TableProps {
  readonly title: string
  readonly head: readonly string[]
  readonly rows: readonly (readonly Cell[])[]
  readonly ifEmpty: string
}

function Table({ title, head, rows, ifEmpty }: TableProps): JSX.Element {
  return (
    <section class="panel" aria-label={title}>
      <h2>{title}</h2>
      {rows.length === 0 ? (
        <p class="nothing">{ifEmpty}</p>
      ) : (
        <table class="cards">
          <thead>
            <tr>
              {head.map((name, column) => (
                <th key={name} scope="col" class={column === 0 ? '' : 'number'}>
                  {name}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map(([name, ...figures], row) => (
              <tr key={row}>
                <th scope="row">{name}</th>
                {figures.map((figure, column) => (
                  <td key={column} class="number" data-label={head[column + 1]}>
                    {figure}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  )
}
