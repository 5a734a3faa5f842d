// The log and the configuration of one server.

import type { LogLine } from '../../recent-log-buffer.ts'

export interface LogReply {
  /** The newest first. */
  readonly lines: readonly LogLine[]
}

export interface ConfigurationReply {
  readonly file: string | null
  readonly settings: readonly SettingView[]
  /** The active configuration of the ensemble, as in `/zookeeper/config`; null for a standalone server. */
  readonly membership: string | null
  readonly facts: readonly { readonly name: string; readonly value: string }[]
}

export interface SettingView {
  readonly key: string
  /** Null if the setting has no value. Secrets are masked. */
  readonly value: string | null
  readonly isSet: boolean
  readonly doc: string
}
