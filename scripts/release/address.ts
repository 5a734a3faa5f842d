// Writes the repository's address into the files that a release publishes: the manifests of the packages, the runbook links of
// the alerts, and the image name in the chart. The sources contain no address, so they are correct in every fork.
//
// The release workflow runs `npm run release:address` before it packs. Do not commit the result.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { readCommandLine } from '@tskeeper/harness/command-line'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** The image name in the sources. It belongs to no registry account, so it can only refer to an image that was built locally. */
export const LOCAL_IMAGE = 'localhost/tskeeper'

/** Returns the new text of each file by its path. `environment` has the variables that GitHub Actions sets for a tag. */
export function addressedFiles(environment: NodeJS.ProcessEnv): Map<string, string> {
  const variable = (name: string): string => {
    const value = environment[name]
    if (value === undefined || value === '') throw new Error(`${name} is not set: this script runs in the release workflow`)
    return value
  }
  const repository = variable('GITHUB_REPOSITORY')
  const page = `${variable('GITHUB_SERVER_URL')}/${repository}`
  const tag = variable('GITHUB_REF_NAME')
  // Image names must be in lower case.
  const image = `ghcr.io/${repository.toLowerCase()}`

  const files = new Map<string, string>()
  const edit = (path: string, change: (text: string) => string): void => {
    files.set(path, change(readFileSync(`${ROOT}${path}`, 'utf8')))
  }
  edit('package.json', (text) => withLinks(text, page, tag))
  for (const name of readdirSync(`${ROOT}packages`).filter((name) => !name.startsWith('.'))) {
    edit(`packages/${name}/package.json`, (text) => withLinks(text, page, tag, `packages/${name}`))
  }
  edit('conf/monitoring/alerts.yaml', (text) => text.replaceAll('runbook_url: ', `runbook_url: ${page}/blob/${tag}/`))
  edit('conf/kubernetes/tskeeper/values.yaml', (text) => text.replace(`repository: ${LOCAL_IMAGE}`, `repository: ${image}`))
  edit('conf/kubernetes/tskeeper.yaml', (text) =>
    text.replace(`image: "${LOCAL_IMAGE}`, `image: "${image}`).replace('imagePullPolicy: Never', 'imagePullPolicy: IfNotPresent'),
  )
  return files
}

function withLinks(manifest: string, page: string, tag: string, directory?: string): string {
  const links = {
    homepage: directory === undefined ? `${page}#readme` : `${page}/tree/${tag}/${directory}#readme`,
    repository: { type: 'git', url: `git+${page}.git`, directory },
    bugs: `${page}/issues`,
  }
  return `${JSON.stringify({ ...(JSON.parse(manifest) as object), ...links }, null, 2)}\n`
}

if (import.meta.main) {
  readCommandLine(
    'usage: release:address\n\nWrites the address of the repository into the manifests, the alerts and the chart.',
    {},
    () => undefined,
  )
  for (const [path, text] of addressedFiles(process.env)) writeFileSync(`${ROOT}${path}`, text)
}
