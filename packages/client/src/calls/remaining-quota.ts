import { decodeText } from '../data-encoding.ts'
import { isZooKeeperError } from '../errors.ts'
import { exists, getData } from '../operations/read-operations.ts'
import type { Session } from '../session/session.ts'

const PATTERNS = {
  nodes: { limit: /countHardLimit=(\d+)/, usage: /count=(\d+)/ },
  bytes: { limit: /byteHardLimit=(\d+)/, usage: /bytes=(\d+)/ },
}

/** How many more nodes or bytes the hard quota allows below a path. Infinity without such a quota. Rejects if it cannot be read. */
export async function remainingQuota(session: Session, serverPath: string, unit: 'nodes' | 'bytes'): Promise<number> {
  const isPresent = (path: string): Promise<boolean> =>
    session.request(exists, path, path, undefined).then(
      (stat) => stat !== null,
      (error: unknown) => isZooKeeperError(error, 'NO_AUTH') || Promise.reject(error),
    )
  const numberIn = (path: string, pattern: RegExp): Promise<number> =>
    session.request(getData, path, path, undefined).then(
      ({ data }) => Number(pattern.exec(decodeText(data))?.[1]),
      (error: unknown) => (isZooKeeperError(error, 'NO_NODE') ? Number.NaN : Promise.reject(error)),
    )
  let quota = '/zookeeper/quota'
  for (const name of serverPath.split('/').slice(1)) {
    quota += `/${name}`
    if (name === '' || !(await isPresent(quota))) break
    const [limit, count] = await Promise.all([
      numberIn(`${quota}/zookeeper_limits`, PATTERNS[unit].limit),
      numberIn(`${quota}/zookeeper_stats`, PATTERNS[unit].usage),
    ])
    if (!Number.isNaN(limit - count)) return limit - count
  }
  return Number.POSITIVE_INFINITY
}
