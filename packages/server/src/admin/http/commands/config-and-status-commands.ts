// Commands that describe the machine, the process and its configuration.

import { hidePropertySecrets, redactConfigText } from '../../../config/secret-redaction.ts'
import { environmentEntries } from '../../four-letter-words/status.ts'
import { readinessProblem } from '../../why-not-serving.ts'
import { type Command, commandResponse, defineCommand } from '../command.ts'

export const configuration: Command = defineCommand(
  'configuration',
  ['conf', 'config'],
  'ports, directories and limits',
  ({ config, view }) => ({
    client_port: view.clientPort,
    ...(view.secureClientPort < 0 ? {} : { secure_client_port: view.secureClientPort }),
    data_dir: `${config.dataDir}/version-2`,
    data_log_dir: `${config.dataLogDir}/version-2`,
    tick_time: config.tickTimeMs,
    max_client_cnxns: config.maxClientCnxns,
    min_session_timeout: config.minSessionTimeoutMs,
    max_session_timeout: config.maxSessionTimeoutMs,
    server_id: config.isDistributed ? (config.myId ?? 0) : 0,
    client_port_listen_backlog: config.clientPortListenBacklog,
  }),
)

export const initialConfiguration: Command = defineCommand(
  'initial_configuration',
  ['icfg'],
  'the text of the configuration file as it was at the start, without its secrets',
  ({ config }) => ({ initial_configuration: redactConfigText(config.configText) }),
)

export const systemProperties: Command = defineCommand(
  'system_properties',
  ['sysp'],
  'the settings that Apache keeps as system properties, without their secrets',
  ({ config }) => hidePropertySecrets(config.systemProperties),
  { isAlwaysReady: true },
)

export const environment: Command = defineCommand(
  'environment',
  ['env', 'envi'],
  'version, host, operating system, user, memory',
  ({ view }) => Object.fromEntries(environmentEntries(view.environment())),
  { isAlwaysReady: true },
)

export const dirs: Command = defineCommand('dirs', [], 'bytes of the files in the data and log directories', ({ view }) => ({
  datadir_size: view.dataDirectorySizeBytes(),
  logdir_size: view.logDirectorySizeBytes(),
}))

export const ruok: Command = defineCommand('ruok', [], 'no error if the server serves', ({ view }) => {
  const error = readinessProblem(view)
  return error === null ? {} : { error }
})

/** For probes that check only the HTTP status. `ruok` returns 200 even with an error, as in Apache's server. */
export const ready: Command = {
  name: 'ready',
  aliases: [],
  summary: 'status 200 if the server serves clients, 503 with the reason if not: for the probes of containers and load balancers',
  isAlwaysReady: true,
  takesPost: false,
  answer: async ({ view }) => {
    const error = readinessProblem(view)
    const isReady = error === null
    const fields = { ready: isReady, server_state: isReady ? view.mode : null }
    return isReady ? commandResponse('ready', fields) : commandResponse('ready', { ...fields, error }, 503)
  },
}

export const getTraceMask: Command = defineCommand(
  'get_trace_mask',
  ['gtmk'],
  'the trace mask, which has no effect',
  ({ view }) => ({ tracemask: view.traceMask }),
  { isAlwaysReady: true },
)

const TRACE_MASK_ERROR = 'setTraceMask requires long traceMask argument'

export const setTraceMask: Command = defineCommand(
  'set_trace_mask',
  ['stmk'],
  'sets the trace mask: `?traceMask=306`',
  ({ view }, { query }) => {
    const text = query.get('traceMask')
    if (text === null) return { error: TRACE_MASK_ERROR }
    const mask = /^[+-]?\d+$/.test(text) ? BigInt(text.replace('+', '')) : null
    if (mask === null || mask !== BigInt.asIntN(64, mask)) return { error: `${TRACE_MASK_ERROR}, got ${text}` }
    view.traceMask = mask
    return { tracemask: mask }
  },
  { isAlwaysReady: true },
)
