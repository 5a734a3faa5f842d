import { expect, test } from 'vitest'
import { localMember } from '../../src/config/local-member.ts'
import { catchConfigError, load } from './config-fixtures.ts'

const MAIN =
  'dataDir=/data\ninitLimit=5\nsyncLimit=2\nreconfigEnabled=true\ndynamicConfigFile=/srv/conf/zoo.cfg.dynamic.300000005\n'
const OTHERS = 'server.1=a:1:2:participant;2181\nserver.2=b:1:2:participant;2181\n'
const REMOVED = { '/data/myid': '4', '/srv/conf/zoo.cfg.dynamic.300000005': OTHERS }
const line = (port: number): string => `${OTHERS}server.4=d:${port}:2:observer;0.0.0.0:2184\n`

test('a removed server keeps its last addresses, so that it can learn that it was added again', () => {
  const files = {
    ...REMOVED,
    '/srv/conf/zoo.cfg.dynamic.9': line(9),
    '/srv/conf/zoo.cfg.dynamic.200000001': line(7),
    '/srv/conf/zoo.cfg.dynamic.next': line(8),
    '/srv/conf/zoo.cfg.bak': line(6),
  }
  const { config } = load(MAIN, { files })
  expect(localMember(config)).toMatchObject({ id: 4, role: 'participant', addresses: [{ host: 'd', quorumPort: 7 }] })
  expect(config).toMatchObject({ clientPort: 2184, clientPortAddress: '' })
  expect([...(config.membership?.members.keys() ?? [])]).toEqual([1, 2])
})

test('a new server that has not been added yet finds its line in the backup of its main file', () => {
  const { config } = load(`${MAIN}clientPort=2185\n`, { files: { ...REMOVED, '/srv/conf/zoo.cfg.bak': `${MAIN}${line(6)}` } })
  expect(localMember(config)).toMatchObject({ id: 4, addresses: [{ quorumPort: 6 }] })
  expect(config.clientPort).toBe(2185)
})

test('old files that are corrupt or lack the server are skipped, and the server is refused if none lists it', () => {
  const files = {
    ...REMOVED,
    '/srv/conf/zoo.cfg.dynamic.200000001': 'server.4=nonsense\n',
    '/srv/conf/zoo.cfg.dynamic.1': OTHERS,
  }
  const { config } = load(MAIN, { files })
  expect(config.formerMember).toBeNull()
  expect(catchConfigError(() => localMember(config)).message).toMatch(
    /zoo\.cfg\.dynamic\.300000005 names the servers 1, 2 and has no line/,
  )
})

test('old files are ignored without reconfigEnabled', () => {
  const files = { ...REMOVED, '/srv/conf/zoo.cfg.dynamic.200000001': line(7) }
  expect(load(MAIN.replace('reconfigEnabled=true\n', ''), { files }).config.formerMember).toBeNull()
})
