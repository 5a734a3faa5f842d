// Node's `realpathSync` stops following links if the process's last `stat` found a pipe or a socket. After a test with a named pipe,
// the next file of the worker would load a package twice, once through its link in node_modules, and its spies would miss the server.

import { statSync } from 'node:fs'

statSync('.')
