import type { EnsembleEvent } from '@tskeeper/server/internal/admin/console/api'
import { serverName, serverNames } from '../members/server-names.ts'
import { durationText, pluralize, timeText } from '../text/quantities.ts'

export interface EventDescription {
  readonly tone: 'good' | 'neutral' | 'warning' | 'bad'
  readonly headline: string
  readonly detail: string | null
}

export function describeEvent(event: EnsembleEvent): EventDescription {
  const who = serverNames(event.servers)
  const words = (tone: EventDescription['tone'], headline: string, detail: string | null = null): EventDescription => ({
    tone,
    headline,
    detail,
  })
  const span = 'toMs' in event && event.toMs !== null ? `for ${durationText(event.toMs - event.fromMs)}` : 'from then on'
  switch (event.type) {
    case 'no leader':
      return words('bad', `${who} had no leader ${span}`, event.why)
    case 'stopped':
      if (event.isTakenOver === true)
        return words('neutral', `${who} was replaced by a server without a journal, such as Apache's`, event.why)
      return words(event.why === null ? 'warning' : 'bad', `${who} was stopped ${span}`, event.why)
    case 'killed':
      return words(
        'bad',
        `${who} was killed, or its machine failed`,
        `The time is ${event.isUndated === true ? 'unknown' : 'an estimate'}: its last journal entry is from ${timeText(event.fromMs)}, and it started again at ${timeText(event.toMs ?? event.fromMs)}.`,
      )
    case 'paused':
      return words('warning', `${who} did not run ${span}`, 'Its process was paused, or got no processor time.')
    case 'slow disk':
      return words('warning', `${who} waited ${span} for its disk`)
    case 'started':
      return words('neutral', `${who} started`, `tskeeper ${event.version}`)
    case 'elected':
      return words('good', `${serverName(event.leader)} became the leader`, `${who} began to serve in epoch ${event.epoch}.`)
    case 'joined':
      return words('good', `${who} joined the leader, server ${event.leader}`)
    case 'members':
      return words('neutral', 'The membership changed', event.text)
    case 'expired':
      return words('neutral', `${pluralize(event.sessions.length, 'session')} expired`, 'No known server problem explains this.')
    case 'ended by operator':
      return words('neutral', `An operator ended ${pluralize(event.sessions.length, 'session')}`)
  }
}
