// Tests the console in a real browser against an ensemble of three processes: by mouse and keyboard, in light and dark mode, on
// wide and narrow screens. axe-core checks the accessibility of every view. The suite needs Debian's package `chromium`, or the
// path of a Chromium in the variable CHROMIUM. It saves a screenshot of every view if TSKEEPER_SCREENSHOTS names a directory.

import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { connect } from '@tskeeper/client'
import { aroundAll, expect, onTestFailed, test } from 'vitest'
import { deletedNode, versions } from './history-steps.ts'
import { clientsElsewhere, loss, makeLeader, overview, sessions, top } from './member-steps.ts'
import { recipes } from './recipe-steps.ts'
import { launchBrowser, planEnsemble, Stage, WIDE } from './stage.ts'
import { edit, fillTree, find, lockedNode, tree } from './tree-steps.ts'
import { enter, leave, otherMember, restart, views } from './visit-steps.ts'

const REPOSITORY = fileURLToPath(new URL('../../..', import.meta.url))

/** Each step continues from the state that the previous step left. */
const STEPS: readonly (readonly [string, (stage: Stage) => Promise<void>])[] = [
  ['the URL from the log signs in, and the token is removed from the address bar', enter],
  ['the overview shows all members, and the charts update automatically', overview],
  ['the tree works by keyboard, filters by name, and shows data as JSON, text and hex', tree],
  ['the search field opens a path or searches the tree, and hidden characters are visible', find],
  ['a protected node becomes readable after adding a user from its ACL', lockedNode],
  ['an authorized user edits nodes, and sees a preview before a deletion', edit],
  ['a session links to its ephemeral nodes, and a node to its owner', sessions],
  ['the link to another member opens its console without asking for the password', otherMember],
  ['sessions, watches and logs of other members are shown', clientsElsewhere],
  ['locks, elections, semaphores, shards and queues show their meaning, live', recipes],
  ['top finds the busy client of another member, and the subtree that it fills', top],
  ['any two versions are compared and one is restored, by keyboard alone', versions],
  ['a deletion appears live, is explained, and can be undone', deletedNode],
  ['a follower becomes the leader after a confirmation, and a refusal is explained', makeLeader],
  ['a hung or dead member is reported, and the timeline lists the session that expired', loss],
  ['every view is accessible, in light and dark mode, on wide and narrow screens', views],
  ['after a restart the user is still signed in, and live updates resume', restart],
  ['after signing out, the API refuses requests', leave],
]

let stage: Stage

aroundAll(async (runTests) => {
  await using ensemble = await planEnsemble()
  await Promise.all(ensemble.ids.map((id) => ensemble.launch(id)))
  await ensemble.whenServing()
  await using client = await connect(`127.0.0.1:${ensemble.portsOf(1).client}`, {
    auth: [{ scheme: 'digest', auth: 'ops:secret' }],
  })
  await fillTree(client)
  await using browser = await launchBrowser()
  // During a colour transition, axe-core would measure the wrong contrast.
  const context = await browser.newContext({
    viewport: WIDE,
    reducedMotion: 'reduce',
    permissions: ['clipboard-read', 'clipboard-write'],
  })
  stage = new Stage(ensemble, client, await context.newPage(), process.env['TSKEEPER_SCREENSHOTS'])
  await runTests()
})

test.each(STEPS)('%s', async (_name, act) => {
  onTestFailed(() => stage.keepPicture('failure'))
  await act(stage)
  expect(stage.complaints).toEqual([])
})

// Asynchronous, because the client's session must stay alive meanwhile.
test('the package contains the page, for the command and for an embedded server', async () => {
  const words = ['pack', '--dry-run', '--json', '--ignore-scripts']
  const { stdout } = await promisify(execFile)('npm', words, { cwd: REPOSITORY })
  for (const folder of ['bundle', 'lib', 'commonjs']) expect(stdout).toContain(`dist/${folder}/console-page/index.html`)
})
