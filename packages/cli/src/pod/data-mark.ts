// Empty volumes look the same after a first installation and after the loss of all volumes. The difference is recorded outside the
// volumes, as a key in the release's state ConfigMap.
//
// A pod sets the mark once its tree has held clients' data, and every pod that starts with the mark gets `awaitRestore`. That
// setting has no effect on such a tree, so a pod that joins or restarts is never held up, and need not know why it starts. Pods
// read the mark from the mounted ConfigMap, so they start without the API server.

import { existsSync } from 'node:fs'
import { idsUpTo, type PodSettings, podName, stateConfigMapName } from './pod-settings.ts'

export const DATA_MARK_KEY = 'has-data'

/** The kubelet updates the mounted ConfigMap of a running pod with a delay of up to about a minute. */
export function hasDataMark({ stateDirectory }: PodSettings): boolean {
  return existsSync(`${stateDirectory}/${DATA_MARK_KEY}`)
}

/** The operator's two choices while the ensemble of `podCount` pods awaits a restore. `passwordPath` has the superuser's password. */
export function awaitedRestoreAdvice(pod: PodSettings, podCount: number, passwordPath: string): string {
  const kubectl = `kubectl -n ${pod.namespace}`
  const login = `TSKEEPER_AUTH="digest super:$(cat ${passwordPath})"`
  const restore = `${kubectl} exec -i ${podName(pod, pod.id)} -- sh -c '${login} tskeeper restore - --end-sessions --yes' < backup.snap`
  const unmark = `${kubectl} patch configmap ${stateConfigMapName(pod)} --type=merge --patch='{"data":null}'`
  const names = idsUpTo(podCount).map((id) => podName(pod, id))
  const restart = `${kubectl} delete pod ${names.join(' ')}`
  return (
    `its volumes have no data. To restore a backup, run \`${restore}\`. ` +
    `To start empty on purpose, remove any awaitRestore from the chart's settings, and run \`${unmark} && ${restart}\``
  )
}
