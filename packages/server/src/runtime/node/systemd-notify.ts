import { execFile } from 'node:child_process'

/** The timeout for `systemd-notify`, which blocks while nothing reads its socket. */
const TIMEOUT_MS = 30_000

/**
 * Tells systemd that the ports are open, for units of `Type=notify`. Node cannot send datagrams on Unix sockets, so this runs
 * `systemd-notify`, and the unit needs `NotifyAccess=all`.
 */
export function notifySystemdReady(onFailure: (error: Error) => void): void {
  execFile('systemd-notify', ['--ready'], { timeout: TIMEOUT_MS }, (error) => {
    if (error !== null) onFailure(error)
  })
}
