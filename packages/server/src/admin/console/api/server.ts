// The log and the configuration of one server.

import type { SettingsReport } from '../../../config/settings.ts'
import type { LogLine } from '../../recent-log-buffer.ts'

export interface LogReply {
  /** The newest first. */
  readonly lines: readonly LogLine[]
}

export interface ConfigurationReply {
  readonly file: string | null
  readonly settings: readonly SettingView[]
  readonly ignored: SettingsReport['ignored']
  /** The active configuration of the ensemble, as in `/zookeeper/config`; null for a standalone server. */
  readonly membership: string | null
  readonly facts: readonly { readonly name: string; readonly value: string }[]
}

export interface SettingView {
  readonly key: string
  /** All names of the setting, in the file and as a system property. */
  readonly names: readonly string[]
  /** The value in effect, with its unit; null if there is none. Secrets are masked. */
  readonly value: string | null
  /** The configured text, if it differs from the value. */
  readonly written: string | null
  readonly isSet: boolean
  readonly doc: string
}
