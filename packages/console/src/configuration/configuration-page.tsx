import type { ConfigurationReply, SettingView } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { useQuery } from '../api/use-query.ts'
import { NoReply, OutdatedAlert } from '../layout/error-message.tsx'
import { isSettingFound } from './setting-search.ts'

const REFRESH_MS = 10_000

export function ConfigurationPage(): JSX.Element {
  const { reply, error } = useQuery<ConfigurationReply>('configuration', {}, REFRESH_MS)
  const [filter, setFilter] = useState('')
  if (reply === null) return <NoReply error={error} />
  const { file, settings, ignored, membership, facts } = reply
  const found = settings.filter((setting) => isSettingFound(setting, filter))
  return (
    <>
      <header class="page-head">
        <h1>Effective configuration</h1>
        <p>{file === null ? 'From the command line.' : <code>{file}</code>}</p>
      </header>
      <OutdatedAlert error={error} />
      <div class="configuration-columns">
        <div>
          {ignored.length > 0 && <Ignored lines={ignored} />}
          <section class="panel">
            <form class="filters" onSubmit={(event) => event.preventDefault()}>
              <label>
                <span>Find</span>
                <input
                  type="search"
                  value={filter}
                  placeholder="setting name"
                  onInput={({ currentTarget }) => setFilter(currentTarget.value)}
                />
              </label>
            </form>
            <h2>Configured</h2>
            <Settings settings={found.filter(({ isSet }) => isSet)} />
            <details open={filter !== ''}>
              <summary>Defaults</summary>
              <Settings settings={found.filter(({ isSet }) => !isSet)} />
            </details>
          </section>
        </div>
        <div>
          {membership !== null && (
            <section class="panel">
              <h2>Members</h2>
              <pre tabIndex={0} aria-label="Members">
                {membership}
              </pre>
            </section>
          )}
          <section class="panel">
            <h2>Machine</h2>
            <dl class="facts">
              {facts.map(({ name, value }) => (
                <div key={name}>
                  <dt>{name}</dt>
                  <dd>{value}</dd>
                </div>
              ))}
            </dl>
          </section>
        </div>
      </div>
    </>
  )
}

function Ignored({ lines }: { readonly lines: ConfigurationReply['ignored'] }): JSX.Element {
  return (
    <section class="panel" aria-label="Ignored">
      <h2>Ignored</h2>
      <dl class="settings">
        {lines.map(({ origin, reason }) => (
          <div key={origin}>
            <dt>
              <code>{origin}</code>
            </dt>
            <dd>{reason}</dd>
          </div>
        ))}
      </dl>
    </section>
  )
}

function Settings({ settings }: { readonly settings: readonly SettingView[] }): JSX.Element {
  if (settings.length === 0) return <p class="nothing">None.</p>
  return (
    <dl class="settings">
      {settings.map(({ key, value, written, doc }) => (
        <div key={key}>
          <dt>
            <code>{key}</code>
          </dt>
          <dd>
            <code>{value ?? 'not set'}</code>{' '}
            {written !== null && <b class="tag written">written as {written === '' ? 'empty' : written}</b>}
          </dd>
          <dd class="meaning">{doc}</dd>
        </div>
      ))}
    </dl>
  )
}
