// Makes a process report the next odd major version of Node. No suite runs on those, so its servers use ordinary sockets instead
// of native handles. To run any test that way, put `--import` with this file's absolute path into NODE_OPTIONS.
const node = process.versions.node.replace(/^\d+/, (major) => String(Number(major) | 1))
Object.defineProperty(process.versions, 'node', { value: node })
