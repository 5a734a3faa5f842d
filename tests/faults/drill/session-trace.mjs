// Records a client's last packets, connection attempts and states, and the pauses of its process, to explain a lost session.

/** Each kind of event has its own limit, so that a series of attempts does not displace the last packets. */
const EVENTS_MAX = 40
const CHECK_MS = 100
const PAUSE_MS_MIN = 250
const PING_XID = -2

function note(events, timeMs, text) {
  if (events.push({ timeMs, text }) > EVENTS_MAX) events.shift()
}

/** Returns a list that always has the last pauses of the event loop. The watch keeps the process alive. */
export function watchPauses({ clock, timers }) {
  const pauses = []
  const check = (dueMs) => {
    const nowMs = clock.monotonicMs()
    if (nowMs - dueMs >= PAUSE_MS_MIN) note(pauses, clock.nowMs(), `the process has paused for ${Math.round(nowMs - dueMs)} ms`)
    timers.after(CHECK_MS, () => check(nowMs + CHECK_MS))
  }
  check(clock.monotonicMs())
  return pauses
}

/** A chunk may hold several packets. Only the first is examined. */
function describe(bytes, length) {
  const isPing = length >= 8 && new DataView(bytes.buffer, bytes.byteOffset).getInt32(4) === PING_XID
  return `${length} bytes${isPing ? ' (ping)' : ''}`
}

/** Returns the runtime and the state listener for one client. `onExpired` gets the session's id as servers log it, and the trace. */
export function traceSession(runtime, pauses, onExpired) {
  const attempts = []
  const sent = []
  const received = []
  const states = []
  let attemptCount = 0

  function connect(target, handler) {
    const name = `connection ${++attemptCount} to ${target.address}:${target.port}`
    const record = (events, text) => note(events, runtime.clock.nowMs(), `${name} ${text}`)
    record(attempts, 'begins')
    const connection = runtime.transport.connect(target, {
      onOpen() {
        record(attempts, 'is open')
        handler.onOpen()
      },
      onData(bytes, view, length) {
        record(received, `receives ${describe(bytes, length)}`)
        handler.onData(bytes, view, length)
      },
      onDrain: () => handler.onDrain(),
      onClose(error) {
        record(attempts, `has closed: ${error?.message ?? 'no error'}`)
        handler.onClose(error)
      },
    })
    return {
      write(bytes, length) {
        record(sent, `sends ${describe(bytes, length)}`)
        return connection.write(bytes, length)
      },
      destroy() {
        record(attempts, 'is closed by the client')
        connection.destroy()
      },
    }
  }

  function onState({ state, sessionId, cause }) {
    note(states, runtime.clock.nowMs(), `the client is ${state}${cause === null ? '' : `: ${cause.message}`}`)
    if (state !== 'expired') return
    const events = [pauses, attempts, sent, received, states].flat().sort((one, other) => one.timeMs - other.timeMs)
    const lines = events.map(({ timeMs, text }) => `${new Date(timeMs).toISOString()} ${text}`)
    onExpired(`0x${BigInt.asUintN(64, sessionId).toString(16)}`, lines.join('\n'))
  }

  return { runtime: { ...runtime, transport: { connect } }, onState }
}

/** Joins a session's trace with the lines about that session and about pauses in the servers' logs. */
export function explainLoss(session, trace, logs) {
  const pattern = new RegExp(`${session}\\b|was held up`)
  const excerpts = Object.entries(logs).flatMap(([name, log]) => {
    const lines = log.split('\n').filter((line) => pattern.test(line))
    return [`--- ${name}`, ...lines.slice(-EVENTS_MAX)]
  })
  return [`--- session ${session}`, trace, ...excerpts].join('\n')
}
