import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, sep } from 'node:path'
import { expect, test } from 'vitest'
import { copyPublished } from '../../scripts/release/copy-published.ts'

test("a release gets the tracked files and the build, but none of the user's own files", () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'tskeeper-published-'))
  const source = join(folder.path, 'source')
  const target = join(folder.path, 'target')
  for (const path of ['conf/sample.cfg', 'conf/jaas.conf', 'conf/zoo.cfg', 'conf/keys/my key.pem', 'dist/lib/client.js']) {
    mkdirSync(dirname(join(source, path)), { recursive: true })
    writeFileSync(join(source, path), '')
  }
  writeFileSync(join(source, '.gitignore'), 'zoo.cfg\ndist\n')
  execFileSync('git', ['init', '--quiet'], { cwd: source })
  execFileSync('git', ['add', 'conf/sample.cfg'], { cwd: source })
  copyPublished(source, ['conf', 'dist/lib'], target)
  const copied = globSync('**/*.*', { cwd: target }).map((path) => path.replaceAll(sep, '/'))
  expect(copied.sort()).toEqual(['conf/sample.cfg', 'dist/lib/client.js'])
})
