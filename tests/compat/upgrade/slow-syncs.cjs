// Preloaded into a server, so that each background sync takes long enough for several heartbeats.

const fs = require('node:fs')

const SYNC_MS = 400

const { fdatasync, open, write, close } = fs
/** A write to one of these is a sync, too. */
const durableDescriptors = new Set()

fs.fdatasync = (...args) => setTimeout(fdatasync, SYNC_MS, ...args)
fs.write = (...args) => (durableDescriptors.has(args[0]) ? setTimeout(write, SYNC_MS, ...args) : write(...args))
fs.open = (...args) => {
  const done = args.pop()
  open(...args, (error, descriptor) => {
    if (error === null && args[1] & fs.constants.O_DSYNC) durableDescriptors.add(descriptor)
    done(error, descriptor)
  })
}
fs.close = (...args) => {
  durableDescriptors.delete(args[0])
  close(...args)
}
require('node:module').syncBuiltinESMExports()
