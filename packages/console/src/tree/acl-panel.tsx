import type { AclEntryView } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { AclForm } from '../edit/acl-form.tsx'
import { DialogButton } from '../layout/dialog-button.tsx'
import { identityText, permissionText } from '../text/acl-text.ts'
import { EscapedText } from '../text/escaped-text.tsx'

interface AclPanelProps {
  readonly path: string
  readonly acl: readonly AclEntryView[]
  /** The `aversion` of `acl`. */
  readonly version: number
  readonly czxid: number
  readonly canEdit: boolean
  readonly onChanged: () => void
}

export function AclPanel({ path, acl, version, czxid, canEdit, onChanged }: AclPanelProps): JSX.Element {
  return (
    <section class="panel">
      <header class="panel-head">
        <h2>Access</h2>
        {canEdit && (
          <DialogButton label="Change access" title="Edit the ACL" isWide>
            {(close) => <AclForm path={path} acl={acl} version={version} czxid={czxid} onChanged={onChanged} onClose={close} />}
          </DialogButton>
        )}
      </header>
      <ul class="plain">
        {acl.map((entry) => (
          <li key={`${entry.scheme}:${entry.id}`}>
            <EscapedText text={sentence(entry)} />
            <code class="faint">
              <EscapedText text={`${entry.scheme}:${entry.id}:${entry.permissions}`} />
            </code>
          </li>
        ))}
      </ul>
    </section>
  )
}

function sentence(entry: AclEntryView): string {
  const text = `${identityText(entry)} may ${permissionText(entry.permissions)}.`
  return text[0]?.toUpperCase() + text.slice(1)
}
