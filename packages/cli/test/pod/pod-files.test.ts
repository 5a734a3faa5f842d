import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseProperties } from '@tskeeper/server/internal/config/index'
import { afterAll, expect, test } from 'vitest'
import { podConfigPath, writePodConfig } from '../../src/pod/pod-files.ts'
import { readPodSettings } from '../../src/pod/pod-settings.ts'

const FOLDER = mkdtempSync(join(tmpdir(), 'tskeeper-pod-files-'))
const KEY = 'quorum.auth.password'
const SHARED = 'shared-by-all-the-members'

type Texts = Readonly<Record<string, string>>

afterAll(() => rmSync(FOLDER, { recursive: true, force: true }))

/** The keys of the zoo.cfg that a pod writes with these mounted files. */
function configWith(files: Texts, variables: Texts = {}): ReadonlyMap<string, string> {
  const folder = mkdtempSync(join(FOLDER, 'pod-'))
  for (const [name, text] of Object.entries({ settings: '', secret: '', ...files })) writeFileSync(join(folder, name), text)
  const pod = readPodSettings({
    variables: {
      POD_NAME: 'zk-0',
      POD_NAMESPACE: 'default',
      TSKEEPER_POD_DOMAIN: 'pods',
      TSKEEPER_POD_CLAIM: 'data',
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      ZOO_DATA_DIR: join(folder, 'data'),
      TSKEEPER_SETTINGS: join(folder, 'settings'),
      TSKEEPER_SECRET_SETTINGS: join(folder, 'secret'),
      TSKEEPER_MEMBERS_PASSWORD_FILE: join(folder, 'password'),
      TSKEEPER_STATE_DIR: folder,
      ...variables,
    },
  })
  writePodConfig(pod, 'members', 'super-password')
  return parseProperties(readFileSync(podConfigPath(pod)))
}

test.each([`${SHARED}\n`, 'with\\backslash=and-ü-in-it'])("the members' password %j is taken from the Secret", (password) => {
  expect(configWith({ password }).get(KEY)).toBe(password.trim())
})

test("a pod never invents the members' password", () => {
  expect(configWith({}, { TSKEEPER_MEMBERS_PASSWORD_FILE: '' }).has(KEY)).toBe(false)
  for (const files of [{}, { password: '\n' }]) expect(() => configWith(files)).toThrow('password is missing or empty')
})

test.each<[Texts, Texts, string | undefined]>([
  [{ settings: `${KEY}=own` }, {}, 'own'],
  [{ secret: `${KEY} own` }, {}, 'own'],
  [{ secret: 'quorum.auth.enableSasl=true' }, {}, undefined],
  [{}, { SERVER_JVMFLAGS: `-Dzookeeper.${KEY}=own` }, undefined],
  [{ settings: `# ${KEY}=own` }, {}, SHARED],
  [{ settings: 'quorum.auth.learnerRequireSasl=false' }, {}, SHARED],
])("with the files %j and the variables %j, the members' password in zoo.cfg is %s", (files, variables, password) => {
  expect(configWith({ password: SHARED, ...files }, variables).get(KEY)).toBe(password)
})

test.each<[Texts, string | undefined]>([
  [{}, undefined],
  [{ 'has-data': 'true' }, 'true'],
  [{ 'has-data': 'true', settings: 'awaitRestore=' }, 'true'],
  [{ 'has-data': 'true', settings: 'awaitRestore=false' }, 'false'],
  [{ settings: 'awaitRestore=true' }, 'true'],
])('with the files %j, awaitRestore is %s', (files, value) => {
  expect(configWith({ password: SHARED, ...files }).get('awaitRestore')).toBe(value)
})
