import { readFileSync } from 'node:fs'
import { UsageError } from '@tskeeper/harness/command-line'
import { asError } from '@tskeeper/protocol/basics'
import { loadGeneratorHelpText, parseLoadOptions } from './load-options.ts'
import { formatLoadReport, runLoad } from './load-run.ts'
import { SocketTransport } from './socket-transport.ts'
import { TlsTransport } from './tls-transport.ts'
import { Violation } from './violation.ts'

const EXIT_USAGE = 1
const EXIT_FAILED = 1
const EXIT_VIOLATION = 3
const EXIT_STALLED = 4

/** The load generator as a command. It prints one JSON object, also for a failed run. */
async function main(): Promise<void> {
  const argv = process.argv.slice(2)
  if (argv.includes('--help')) {
    console.log(loadGeneratorHelpText())
    return
  }
  const options = parseLoadOptions(argv)
  const { servers, tlsCaPath } = options
  const transport = tlsCaPath === null ? new SocketTransport(servers) : new TlsTransport(servers, readFileSync(tlsCaPath, 'utf8'))
  const result = await runLoad(options, transport)
  console.log(JSON.stringify(result))
  if (!options.isQuiet) console.error(formatLoadReport(result))
}

try {
  await main()
} catch (error) {
  const cause = asError(error)
  if (cause instanceof UsageError) {
    console.error(`${cause.message}\n\n${loadGeneratorHelpText()}`)
    process.exit(EXIT_USAGE)
  }
  const violation = cause instanceof Violation ? cause.kind : null
  console.log(JSON.stringify({ failed: cause.message, violation }))
  console.error(violation === null ? `FAILED: ${cause.message}` : `VIOLATION, the result does not count: ${cause.message}`)
  if (violation !== null) process.exit(EXIT_VIOLATION)
  process.exit(cause.message.startsWith('stalled') ? EXIT_STALLED : EXIT_FAILED)
}
