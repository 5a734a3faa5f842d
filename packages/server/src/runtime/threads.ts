// Worker threads, for work that would block the server. Messages between threads are copied, except for shared memory and the
// buffers in `moved`.

/** Starts threads. */
export interface Threads {
  /**
   * Runs the module in a new thread, where `parentChannel` returns the other end of the channel. If the program is bundled into one
   * file, that file runs with `command` as its first argument. Throws if the thread cannot be started.
   */
  start(module: string, command: string, data: unknown, on: ThreadHandlers): Thread
}

export interface ThreadHandlers {
  message(message: unknown): void
  /** Called once, as the last event, when the thread has exited. `error` is null after a normal exit. */
  end(error: Error | null): void
}

export interface Thread {
  post(message: unknown, moved?: readonly ArrayBuffer[]): void
  /** Terminates the thread immediately. */
  stop(): void
}

/** A worker thread's channel to its parent. */
export interface OwnThread {
  readonly data: unknown
  post(message: unknown, moved?: readonly ArrayBuffer[]): void
  onMessage(handle: (message: unknown) => void): void
  /** Synchronously takes the next queued message, which `onMessage` then does not receive; null if there is none. */
  next(): unknown
  /** Stops receiving messages, so that the thread can exit. */
  close(): void
}

/** The functions of the JavaScript engine that I/O threads need. */
export interface ThreadEngine {
  /** A monotonic clock that is the same in all threads. */
  readonly nowMs: () => number
  /** Requests a full garbage collection in the calling thread. */
  readonly collectSoon: () => void
}

export interface ThreadLauncher {
  readonly engine: ThreadEngine
  /**
   * Starts a thread that runs the file `program` with `data`. `receive` gets its messages. An uncaught exception in the thread is
   * rethrown in the calling thread.
   */
  launch(program: URL, data: unknown, receive: (message: unknown) => void): Thread
}
