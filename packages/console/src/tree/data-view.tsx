import type { VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { decodeWellKnownNode } from '../decode/decode-node.ts'
import { DataEditor } from '../edit/data-editor.tsx'
import { StrandedDraft, useDraft } from '../edit/drafts.tsx'
import { toEditorText } from '../edit/editor-text.ts'
import { CopyButton } from '../layout/copy-button.tsx'
import { RadioGroup } from '../layout/radio-group.tsx'
import { EscapedText } from '../text/escaped-text.tsx'
import { type JsonToken, layOutJson } from '../text/json-layout.ts'
import { bytesOfBase64, hexDump, textOfBytes } from '../text/node-data.ts'
import { bytesText } from '../text/quantities.ts'

type Form = 'json' | 'text' | 'hex'

const FORM_NAMES: Readonly<Record<Form, string>> = { json: 'JSON', text: 'Text', hex: 'Hex' }

/** Longer JSON is shown without syntax highlighting, which would slow the page down. */
const COLOURED_TOKENS_MAX = 5000

interface DataViewProps {
  readonly path: string
  readonly data: string | null
  /** The length of the node's whole data. `data` may be only a prefix. */
  readonly length: number
  readonly version: number
  readonly czxid: number
  readonly editing: VisitReply['editing']
  readonly onWantAll: () => void
  readonly onChanged: () => void
}

export function DataView({ path, data, length, version, czxid, editing, onWantAll, onChanged }: DataViewProps): JSX.Element {
  const [chosen, setChosen] = useState<Form | null>(null)
  const [draft, setDraft] = useDraft(path)
  const bytes = useMemo(() => bytesOfBase64(data ?? ''), [data])
  const isComplete = bytes.length === length
  const text = useMemo(() => textOfBytes(bytes, isComplete), [bytes, isComplete])
  const json = useMemo(() => (text === null || !isComplete ? null : layOutJson(text)), [text, isComplete])
  const forms: Form[] = [...(json === null ? [] : ['json' as const]), ...(text === null ? [] : ['text' as const]), 'hex']
  const form = chosen !== null && forms.includes(chosen) ? chosen : (forms[0] ?? 'hex')
  const current = text !== null && isComplete ? { text, version, czxid } : null
  const isEditing = draft !== null && current !== null
  const readOnlyReason = whyNotEditable(editing, isComplete, text !== null)
  return (
    <section class="data" aria-label="Data">
      <header>
        <h2>Data</h2>
        <span>{bytesText(length)}</span>
        {isComplete && length > 0 && (
          <>
            {text !== null && <CopyButton label="Copy" text={text} />}
            <button type="button" onClick={() => saveFile(path.slice(path.lastIndexOf('/') + 1) || 'root', bytes)}>
              Download
            </button>
          </>
        )}
        {readOnlyReason === null && current !== null && !isEditing && (
          <button
            type="button"
            data-takes-focus="true"
            onClick={() => setDraft({ base: current, typed: toEditorText(current.text) })}
          >
            Edit
          </button>
        )}
        {forms.length > 1 && length > 0 && !isEditing && (
          <RadioGroup label="Format" options={forms.map((each) => [each, FORM_NAMES[each]])} value={form} onChoose={setChosen} />
        )}
      </header>
      {isComplete && length > 0 && !isEditing && <MeaningPanel path={path} bytes={bytes} text={text} />}
      {isEditing ? (
        <DataEditor path={path} current={current} draft={draft} onDraft={setDraft} onChanged={onChanged} />
      ) : length === 0 ? (
        <p class="data-empty">{data === null ? 'The data is null.' : 'The data is empty.'}</p>
      ) : (
        // A scrollable region must be reachable by keyboard.
        <pre tabIndex={0}>
          {form === 'json' && json !== null ? (
            <Json tokens={json} />
          ) : form === 'text' && text !== null ? (
            <EscapedText text={text} hasLines />
          ) : (
            hexDump(bytes)
          )}
        </pre>
      )}
      {!isComplete && (
        <p>
          The first {bytesText(bytes.length)} are shown.{' '}
          <button type="button" onClick={onWantAll}>
            Show all {bytesText(length)}
          </button>
        </p>
      )}
      {!isEditing && <StrandedDraft path={path} />}
      {readOnlyReason !== null && <p class="hint">{readOnlyReason}</p>}
    </section>
  )
}

/** Why there is no Edit button; null if there is one. */
function whyNotEditable(editing: VisitReply['editing'], isComplete: boolean, isText: boolean): string | null {
  if (editing === 'off') return 'Editing is turned off: console.edit.enabled is false on this server.'
  if (editing === 'unknown')
    return 'To edit, add the super user or a user that an ACL names under “Reading as”, with the right password. The console’s password alone changes nothing.'
  if (!isText) return 'Only UTF-8 text can be edited here, and this data is binary.'
  return isComplete ? null : 'To edit the data, show all of it first.'
}

function Json({ tokens }: { readonly tokens: readonly JsonToken[] }): JSX.Element {
  if (tokens.length > COLOURED_TOKENS_MAX) return <EscapedText text={tokens.map(({ text }) => text).join('')} hasLines />
  return (
    <>
      {tokens.map(({ kind, text }, index) =>
        kind === 'mark' ? (
          text
        ) : (
          <span key={index} class={`json-${kind}`}>
            <EscapedText text={text} hasLines />
          </span>
        ),
      )}
    </>
  )
}

/** Offers the bytes as a download. */
function saveFile(name: string, bytes: Uint8Array<ArrayBuffer>): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([bytes]))
  link.download = name
  link.click()
  URL.revokeObjectURL(link.href)
}

interface MeaningPanelProps {
  readonly path: string
  /** The node's complete data. */
  readonly bytes: Uint8Array
  readonly text: string | null
}

/** Shows the decoded data of a well-known application. */
function MeaningPanel({ path, bytes, text }: MeaningPanelProps): JSX.Element | null {
  const meaning = decodeWellKnownNode(path, bytes, text)
  if (meaning === null) return null
  return (
    <div class="data-meaning">
      <h3>
        <EscapedText text={meaning.what} />
      </h3>
      <dl class="facts">
        {meaning.details.map(([name, value]) => (
          <div key={name}>
            <dt>
              <EscapedText text={name} />
            </dt>
            <dd>
              <EscapedText text={value} />
            </dd>
          </div>
        ))}
      </dl>
    </div>
  )
}
