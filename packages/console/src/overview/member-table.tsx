import type { MemberStatus, PassReply } from '@tskeeper/server/internal/admin/console/api'
import type { ComponentChildren, JSX, TargetedMouseEvent } from 'preact'
import { apiGet } from '../api/request.ts'
import { countText, latencyText, zxidText } from '../text/quantities.ts'
import { consoleAddress } from './console-address.ts'
import { LeaderTransferButton } from './leader-transfer-button.tsx'

interface MemberTableProps {
  readonly members: readonly MemberStatus[]
  readonly mayEdit: boolean
}

/** Shows one row for each member. On a narrow screen, the rows become cards. */
export function MemberTable({ members, mayEdit }: MemberTableProps): JSX.Element {
  return (
    <table class="members cards">
      <thead>
        <tr>
          <th scope="col">Server</th>
          <th scope="col">Role</th>
          <th scope="col">Last transaction</th>
          <th scope="col" class="number">
            Latency
          </th>
          <th scope="col" class="number">
            Connections
          </th>
          <th scope="col" class="number">
            Outstanding
          </th>
        </tr>
      </thead>
      <tbody>
        {members.map((member) => (
          <MemberRow
            key={member.id}
            member={member}
            mayEdit={mayEdit}
            consoleAddress={consoleAddress(member, members, location.port)}
          />
        ))}
      </tbody>
    </table>
  )
}

interface MemberRowProps {
  readonly member: MemberStatus
  readonly mayEdit: boolean
  /** Null for this server, and if the address is unknown. */
  readonly consoleAddress: string | null
}

function MemberRow({ member, mayEdit, consoleAddress: place }: MemberRowProps): JSX.Element {
  const { id, address, isSelf, isVoter, state, problem, report } = member
  const name = id === null ? 'This server' : `Server ${id}`
  return (
    <tr class={isSelf ? 'is-self' : ''} data-state={state}>
      <th scope="row">
        <span class={`dot ${DOTS[state]}`} aria-hidden="true" />
        <span class="member-name">
          {place === null || state === 'silent' || report?.software.startsWith('tskeeper') === false ? (
            name
          ) : (
            <ConsoleLink address={place}>{name}</ConsoleLink>
          )}
          {isSelf && id !== null && <em>this one</em>}
        </span>
        <small>
          <code>{address}</code> {report !== null && `· ${report.software}`}
        </small>
      </th>
      <td class="role" data-label="Role">
        <span>{roleText(member)}</span>
        {mayEdit && isVoter && id !== null && <LeaderTransferButton id={id} isOffered={report?.mode === 'follower'} />}
      </td>
      {report === null ? (
        <td class="problem" colSpan={4}>
          {problem}
        </td>
      ) : (
        <>
          <td data-label="Last transaction">
            <code>{zxidText(report.zxid)}</code> <small>{lagText(report.mode, report.lag)}</small>
          </td>
          <td
            class="number"
            data-label="Latency"
            title="Average and maximum since the server started, or since the last srst command"
          >
            {report.latencyMs.max === 0 ? '–' : latencyText(report.latencyMs.average)}{' '}
            {report.latencyMs.max > 0 && <small>max {latencyText(report.latencyMs.max)}</small>}
          </td>
          <td class="number" data-label="Connections">
            {countText(report.connections)}
          </td>
          <td class="number" data-label="Outstanding">
            {countText(report.outstanding)}
          </td>
        </>
      )}
    </tr>
  )
}

const DOTS: Readonly<Record<MemberStatus['state'], string>> = {
  up: 'good',
  'not serving': 'warning',
  silent: 'bad',
  unknown: 'unknown',
}

function roleText({ state, report, isVoter, isHanging }: MemberStatus): string {
  const role = isVoter ? '' : ', observer'
  switch (state) {
    case 'silent':
      return `${isHanging ? 'hung or unreachable' : 'down'}${role}`
    case 'not serving':
      return `not serving${role}`
    case 'unknown':
      return `unknown${role}`
    case 'up':
      return report?.mode ?? (isVoter ? 'voter' : 'observer')
  }
}

/** Describes how far a member is behind. Members are queried at different moments, so under write load a small lag is normal. */
function lagText(mode: string, lag: number | null): string {
  if (mode === 'leader' || mode === 'standalone' || lag === null) return ''
  return lag === 0 ? 'same zxid' : `${countText(lag)} behind`
}

interface ConsoleLinkProps {
  /** Host and port. */
  readonly address: string
  readonly children: ComponentChildren
}

/** A link to another member's console. It signs the user in there if both members have the same password. */
function ConsoleLink({ address, children }: ConsoleLinkProps): JSX.Element {
  const url = `${location.protocol}//${address}/console/`
  const go = (event: TargetedMouseEvent<HTMLAnchorElement>): void => {
    // The user is opening a new tab, which will ask for the password.
    if (event.ctrlKey || event.metaKey || event.shiftKey) return
    event.preventDefault()
    apiGet<PassReply>('pass', { host: address }).then(
      ({ pass }) => location.assign(pass === null ? url : `${url}#token=${encodeURIComponent(pass)}`),
      () => location.assign(url),
    )
  }
  return (
    <a href={url} title="Open this server’s console" onClick={go}>
      {children}
    </a>
  )
}
