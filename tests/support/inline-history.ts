// Runs the history thread's code in the server's own thread. Starting a thread for each of some hundred questions would take minutes.

import { answerInThread, type ThreadData } from '../../packages/server/src/admin/history-thread.ts'
import type { Threads } from '../../packages/server/src/runtime/threads.ts'

export const inlineHistory: Threads = {
  start(_module, _command, data, on) {
    let listener = (_message: unknown): void => {}
    answerInThread(
      {
        data,
        next: () => undefined,
        post: (message) => setImmediate(() => on.message(message)),
        onMessage: (given) => {
          listener = given
        },
        close: () => setImmediate(() => on.end(null)),
      },
      data as ThreadData,
    ).catch((error: Error) => on.end(error))
    return { post: (message) => setImmediate(() => listener(message)), stop: () => {} }
  },
}
