import type { StatView } from '@tskeeper/server/internal/admin/console/api'
import type { ComponentChildren, JSX } from 'preact'
import { routeHash } from '../route.ts'
import { agoText, bytesText, countText, timeText, zxidText } from '../text/quantities.ts'

/** Shows the eleven fields of a Stat, each with an explanation. */
export function StatTable({ stat }: { readonly stat: StatView }): JSX.Element {
  const nowMs = Date.now()
  const moment = (ms: number): ComponentChildren => (
    <>
      {timeText(ms)} <small>{agoText(ms, nowMs)}</small>
    </>
  )
  const rows: readonly (readonly [name: string, value: ComponentChildren, meaning: string])[] = [
    ['czxid', zxidText(stat.czxid), 'transaction that created the node'],
    ['ctime', moment(stat.ctimeMs), 'time of creation'],
    ['mzxid', zxidText(stat.mzxid), 'transaction that last changed the data'],
    ['mtime', moment(stat.mtimeMs), 'time of the last data change'],
    ['pzxid', zxidText(stat.pzxid), 'transaction that last added or removed a child'],
    ['version', countText(stat.version), 'number of data changes'],
    ['cversion', countText(stat.cversion), 'children added and removed'],
    ['aversion', countText(stat.aversion), 'number of ACL changes'],
    ['ephemeralOwner', ownerText(stat.ephemeralOwner), 'session that owns the node'],
    [
      'dataLength',
      `${countText(stat.dataLength)} B`,
      stat.dataLength < 1024 ? 'size of the data' : `size of the data: ${bytesText(stat.dataLength)}`,
    ],
    ['numChildren', countText(stat.childCount), 'number of children'],
  ]
  return (
    <dl class="stat">
      {rows.map(([name, value, meaning]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
          <dd class="meaning">{meaning}</dd>
        </div>
      ))}
    </dl>
  )
}

function ownerText(owner: string | null): ComponentChildren {
  return owner === null ? 'none' : <a href={routeHash({ page: 'sessions', id: owner })}>{owner}</a>
}
