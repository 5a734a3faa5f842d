// Runs inside a measured server. Records the longest turn of its event loop and reports it on the socket `turns` in the server's
// directory. It measures the main thread's CPU time, which other programs affect least.

import { openSync, readSync } from 'node:fs'
import { createServer } from 'node:net'
import { isMainThread } from 'node:worker_threads'

const text = Buffer.alloc(128)

function ranMs(file: number): number {
  // This call makes Linux update the counter, which it otherwise does only once per tick.
  process.cpuUsage()
  return Number.parseInt(text.toString('latin1', 0, readSync(file, text, 0, text.length, 0)), 10) / 1e6
}

if (isMainThread) {
  const file = openSync('/proc/thread-self/schedstat', 'r')
  let lastMs = ranMs(file)
  let longestMs = 0
  const sample = (): void => {
    const nowMs = ranMs(file)
    longestMs = Math.max(longestMs, nowMs - lastMs)
    lastMs = nowMs
  }
  setInterval(sample, 1).unref()
  createServer((socket) => {
    sample()
    socket.end(String(longestMs))
    longestMs = 0
  })
    .listen('turns')
    .unref()
}
