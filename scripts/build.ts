// `npm run build`: builds the package `tskeeper` from the sources. The compiler only checks the types, as a part of `npm run lint`.
//
//   dist/bundle/     the command and its server
//   dist/lib/        the libraries, as ES modules
//   dist/commonjs/   the same for Jest
//   dist/types/      their declarations

import { rmSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readCommandLine } from '@tskeeper/harness/command-line'
import { ROOT } from './build/bundle.ts'
import { STAMP } from './build/current.ts'
import { buildLibraries, buildOptionalPackages } from './build/libraries.ts'
import { buildProgram } from './build/program.ts'

const DIST = join(ROOT, 'dist')

readCommandLine('usage: build\n\nBuilds the command and the libraries into dist.', {}, () => undefined)
const began = new Date()
rmSync(DIST, { force: true, recursive: true })
await Promise.all([buildProgram(join(DIST, 'bundle')), buildLibraries(DIST), buildOptionalPackages()])
// A source that has changed during the build makes it stale.
writeFileSync(STAMP, '')
utimesSync(STAMP, began, began)
