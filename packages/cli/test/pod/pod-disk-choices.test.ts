// Runs a pod's printed commands in a shell, with a `kubectl` that only records its arguments.

import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { podDiskChoices } from '../../src/pod/pod-disk-choices.ts'
import { readPodSettings } from '../../src/pod/pod-settings.ts'

const VARIABLES = {
  POD_NAME: 'zk-2',
  POD_NAMESPACE: 'default',
  TSKEEPER_POD_DOMAIN: 'pods',
  TSKEEPER_POD_CLAIM: 'data',
  KUBERNETES_SERVICE_HOST: '127.0.0.1',
}

/** The first two words of each step, without the words that select the pod. */
function stepsOf(choice: 'takeOthers' | 'keepOwn', status: string): string[] {
  const cwd = mkdtempSync(join(tmpdir(), 'tskeeper-choices-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const line = podDiskChoices(readPodSettings({ variables: VARIABLES }))[choice]
  const { stderr } = spawnSync('sh', ['-c', `kubectl() { echo "$*" >&2; echo '${status}'; }; ${line}`], { cwd, encoding: 'utf8' })
  return [...stderr.matchAll(/^-n default (?:exec .*? -- )?(\S+ \S+)/gm)].map(([, step = '']) => step)
}

test.each([
  ['takeOthers', ['tar c']],
  ['keepOwn', ['tskeeper shell', 'tskeeper restore']],
] as const)('%s acts only while this pod waits for an operator', (choice, steps) => {
  expect(stepsOf(choice, 'Server 3 waits for an operator')).toEqual(['tskeeper status', ...steps, 'delete pvc', 'delete pod'])
  for (const status of ['A quorum serves', 'Server 1 waits for an operator'])
    expect(stepsOf(choice, status)).toEqual(['tskeeper status'])
})
