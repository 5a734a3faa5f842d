// Preloaded into servers: SIGUSR2 prints the main thread's memory after a full collection. Resident memory varies too much to show a
// slow leak.

const { setFlagsFromString } = require('node:v8')
const { runInNewContext } = require('node:vm')

process.on('SIGUSR2', () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc')
  // The second collection waits until the buffers of the first are freed.
  collect()
  collect()
  process.stdout.write(`memory ${JSON.stringify(process.memoryUsage())}\n`)
})
