// Renders the manifests for clusters without Helm from the chart, for `npm run generate`.

import { renderChart } from '../tests/deployment/operations/helm.ts'

export const MANIFESTS = 'conf/kubernetes/tskeeper.yaml'

const HEAD = `# An ensemble of three without Helm. \`npm run generate\` makes this file from the chart beside it.
#
#   kubectl create secret generic tskeeper-admin --from-literal=password="$(openssl rand -base64 24)"
#   kubectl apply --filename tskeeper.yaml
#
# These members have no password, so any pod can join them unless your cluster enforces network policies. To give them one,
# render the chart with members.existingSecret: see docs/operating/kubernetes.md.
#
# For a namespace other than \`default\`, replace that word everywhere. For the image, see docs/operating/kubernetes.md.

`

/** The text of the file. */
export function plainManifests(): string {
  const { exitCode, manifests, error } = renderChart('--set', 'admin.existingSecret=tskeeper-admin')
  if (exitCode !== 0) throw new Error(error)
  const text = manifests
    .replaceAll(/^# Source: .*\n/gm, '')
    // Helm versions differ in these blank lines.
    .replaceAll(/\n+---\n/g, '\n---\n')
    .replaceAll('app.kubernetes.io/managed-by: Helm', 'app.kubernetes.io/managed-by: kubectl')
  return HEAD + text
}
