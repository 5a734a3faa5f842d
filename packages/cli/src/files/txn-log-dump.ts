import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { ByteReader, readTransaction } from '@tskeeper/protocol/server'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
import { ANY_ENTRY_LENGTH, LogCursor } from '@tskeeper/storage/log/log-cursor'
import { type Environment, untrustedTextFormatter } from '../command/environment.ts'
import { transactionJson, transactionText } from './transaction-text.ts'

const USAGE = `usage: TxnLogToolkit [-dh] <txn_log_file_name>
 -d,--dump   Dump mode. Dump all entries of the log file. (this is the default)
 -h,--help   Print help message
There is no repair mode: the server recovers a torn or corrupt log at startup, and logs what it does.
`

/** The flags accepted for a dump, also combined (`-dv`) or long with one dash, as in Apache's tool. `-v` and `-y` have no effect. */
const DUMP_FLAG = /^(?:-[dvy]+|--?(?:dump|verbose|yes))$/
const HELP_FLAG = /^(?:-[dvy]*h[dvy]*|--?help)$/

/** Prints the transactions of a log file. A server may be appending to it meanwhile. */
export async function runTxnLogDump(args: readonly string[], environment: Environment): Promise<number> {
  const end = args.includes('--') ? args.indexOf('--') : args.length
  const flags = args.slice(0, end).filter((word) => word.startsWith('-') && word !== '--json')
  const [file, ...more] = [...args.slice(0, end).filter((word) => !word.startsWith('-')), ...args.slice(end + 1)]
  const wantsHelp = flags.some((flag) => HELP_FLAG.test(flag))
  if (wantsHelp || file === undefined || !flags.every((flag) => DUMP_FLAG.test(flag))) {
    environment.out(USAGE)
    return wantsHelp ? 0 : 1
  }
  if (more.length > 0) environment.error(`Only the first file is printed, not ${more.join(', ')}\n`)
  const path = resolve(environment.workingDirectory, file)
  if (!existsSync(path)) {
    environment.error(`File doesn't exist or not readable: ${file}\n`)
    return 1
  }
  try {
    dump(path, args.slice(0, end).includes('--json'), environment)
    return 0
  } catch (error) {
    if (!(error instanceof CorruptLogError)) throw error
    environment.error(`${error.message}\n`)
    return 1
  }
}

function dump(path: string, isJson: boolean, environment: Environment): void {
  const reader = new LogCursor(new NodeDisk(), path, ANY_ENTRY_LENGTH)
  try {
    if (!isJson) environment.out('ZooKeeper Transactional Log File with dbid 0 txnlog format version 2\n')
    const field = untrustedTextFormatter(environment)
    let count = 0
    while (reader.next()) {
      const entry = new ByteReader(reader.buffer.bytes.subarray(reader.start, reader.end))
      const transaction = readTransaction(entry)
      environment.out(`${isJson ? transactionJson(transaction) : transactionText(transaction, field)}\n`)
      if (environment.isOutClosed?.()) return
      count++
    }
    reader.judge()
    if (reader.ending?.kind === 'torn') environment.error(`The last entry is incomplete: ${reader.ending.reason}\n`)
    if (!isJson) environment.out(`EOF reached after ${count} txns.\n`)
  } finally {
    reader.close()
  }
}
