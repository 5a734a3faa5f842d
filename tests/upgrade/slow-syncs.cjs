// Preloaded into a server, so that each background sync takes long enough for several heartbeats.

const fs = require('node:fs')

const { fdatasync } = fs
fs.fdatasync = (descriptor, done) => setTimeout(() => fdatasync(descriptor, done), 400)
require('node:module').syncBuiltinESMExports()
