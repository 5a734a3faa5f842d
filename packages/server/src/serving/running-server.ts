import type { PinnedFiles } from '@tskeeper/storage/directory/pinned-files'
import type { MoveLeader } from '../admin/leader-control.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { IoThreads } from '../connections/threads/io-threads.ts'
import type { ServerContext } from '../context/server-context.ts'
import type { StartOptions } from '../runtime/runtime.ts'
import type { SaslAuthenticators } from '../security/sasl/sasl.ts'
import type { PeerTls } from '../security/tls/peer-tls.ts'
import type { ServerMode } from '../status/server-view.ts'

/** The handle of a running server, which `startServer` returns to a program that embeds it. */
export interface RunningServer {
  /** The port of the plain client listener (useful if the configuration says 0); -1 if there is none. */
  readonly clientPort: number
  /** The port for clients with TLS; -1 if there is none. */
  readonly secureClientPort: number
  /** The address of the console for a browser on this machine, with its token if it has one; null without a console. */
  readonly consoleUrl: string | null
  /** The port of the HTTP admin server; null if there is none. */
  readonly adminPort: number | null
  /** The server's current role; null while it looks for a leader or prepares to serve. */
  readonly mode: ServerMode | null
  /**
   * Closes the listeners, answers the accepted requests, transfers leadership if the server leads, and syncs the log. Resolves when
   * everything is closed. May be called more than once.
   */
  stop(): Promise<void>
  /**
   * Resolves when the server has closed: with null after a successful `stop()`, otherwise with the error that ended it. Never
   * rejects.
   */
  readonly closed: Promise<Error | null>
  /**
   * Expires a session now, even if its client is active. Calls `done` when this server has applied the expiry, and never if its
   * role ends first. Returns false if this server cannot end the session: only standalone servers and leaders can.
   */
  expireSession(sessionId: bigint, done: () => void): boolean
  /** Only members of an ensemble have this function. */
  readonly moveLeader?: MoveLeader
}

/** The objects that must exist before the server is created. */
export interface ServerDeps extends ServerContext {
  /** Null without a JAAS configuration file. */
  readonly sasl: SaslAuthenticators | null
  readonly ownFiles: PinnedFiles
  /** The I/O threads that own the client connections; null if there are none. */
  readonly threads: IoThreads | null
  /** Null if connections between servers are not encrypted. */
  readonly peerTls: PeerTls | null
}

/**
 * Starts a server and resolves when it listens for clients. Rejects with a `StartupError`, which carries the exit code for the
 * process, or with another error.
 */
export type StartServer = (config: ServerConfig, options: StartOptions) => Promise<RunningServer>
