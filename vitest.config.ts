import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import { defaultExclude, defineConfig } from 'vitest/config'

/** Without a seed, properties draw anew in each run. */
const isSeeded = process.env['TSKEEPER_SEED'] !== undefined

/**
 * The packages are tested as they are compiled: Node then loads and optimises them as it does for users. What Vitest compiles itself gets a
 * getter for each import, and the tests of the simulator take twice the time. The console's page is only ever bundled, and stays as it is.
 */
const compiledPackages = {
  name: 'compiled-packages',
  enforce: 'pre' as const,
  resolveId(id: string, importer?: string): string | null {
    if (importer === undefined || !id.startsWith('.')) return null
    const source = /^(.*\/packages\/[^/]+)\/src\/(.*)\.ts$/.exec(posix.join(posix.dirname(importer), id))
    const compiled = source === null ? '' : `${source[1]}/dist/${source[2]}.js`
    return existsSync(compiled) ? compiled : null
  },
}

/** Their subjects do not exist on Windows: shell scripts, named pipes, and the start of a container or a pod. */
const POSIX_TESTS = [
  'packages/bench/test/standstill-command.test.ts',
  'packages/cli/test/{container,pod}/**',
  'tests/integration/{container-entrypoint,host-troubles,launcher-logs,launcher-status,launchers,lock-command,shell-process,zabbix}.test.ts',
]

export default defineConfig({
  plugins: [compiledPackages],
  test: {
    include: ['packages/*/test/**/*.test.ts', 'tests/unit/**/*.test.ts', 'tests/integration/**/*.test.ts'],
    exclude: [...defaultExclude, ...(process.platform === 'win32' ? POSIX_TESTS : [])],
    globalSetup: 'tests/support/compile.ts',
    setupFiles: ['tests/support/before-each-file.ts'],
    server: { deps: { external: [/\/packages\/[^/]+\/dist\//] } },
    // Not threads: a process that another thread starts has, until it runs its program, all the ports that are open here, and a server that
    // a test starts again finds its own port taken.
    pool: 'forks',
    execArgv: isSeeded ? ['--import', fileURLToPath(new URL('tests/support/fixed-draws.mjs', import.meta.url))] : [],
    // Modules are loaded once for all files of a worker, which takes half of the processor time away: nothing in them outlives a test.
    isolate: false,
    // Many of the tests wait for processes of their own: with no more workers than cores these would be idle for a third of the time.
    maxWorkers: availableParallelism() + 1,
    // No test is decided by time. This only ends one that hangs.
    testTimeout: 60_000,
  },
})
