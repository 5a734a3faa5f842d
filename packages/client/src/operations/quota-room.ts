import { decodeText } from '../data.ts'
import { isZooKeeperError } from '../errors.ts'
import type { Session } from '../session/session.ts'
import { getChildren, getData } from './read-operations.ts'

/** How many more nodes the hard count quota allows below a path. Infinity without such a quota, or if it cannot be read. */
export async function nodesUntilQuota(session: Session, serverPath: string): Promise<number> {
  const numberIn = async (path: string, pattern: RegExp): Promise<number> =>
    Number(pattern.exec(decodeText((await session.request(getData, path, path, undefined)).data))?.[1])
  let quota = '/zookeeper/quota'
  try {
    for (const name of serverPath.split('/').slice(1)) {
      quota += `/${name}`
      if (!(await session.request(getChildren, quota, quota, undefined)).includes('zookeeper_limits')) continue
      const [limit, count] = await Promise.all([
        numberIn(`${quota}/zookeeper_limits`, /countHardLimit=(\d+)/),
        numberIn(`${quota}/zookeeper_stats`, /count=(\d+)/),
      ])
      if (!Number.isNaN(limit - count)) return limit - count
    }
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_NODE') && !isZooKeeperError(error, 'NO_AUTH')) throw error
  }
  return Number.POSITIVE_INFINITY
}
