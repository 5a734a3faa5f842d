// A pod's version of the commands in the server's `disk-choices.ts`. Process 1 cannot be stopped while its files move, and the volume
// also holds the other cluster's member list. So the pod gets new claims, after its files were restored into the ensemble or copied out.

import { shellQuote } from '@tskeeper/protocol/basics'
import type { DiskChoices } from '@tskeeper/server/internal/launcher-api'
import { INITIAL_MEMBERS_MAX } from './membership-decisions.ts'
import { idsUpTo, type PodSettings, podClientPort, podHostName, podName } from './pod-settings.ts'

/** The name of the chart's volume claim template for `storage.logSize`. */
const LOG_CLAIM = 'log'

export function podDiskChoices(pod: PodSettings): DiskChoices {
  const name = podName(pod, pod.id)
  const kubectl = `kubectl -n ${pod.namespace}`
  const hasLogVolume = pod.dataLogDir !== pod.dataDir
  const directories = [...new Set([pod.dataDir, pod.dataLogDir])].map((directory) => shellQuote(`${directory}/version-2`))
  const claims = [pod.claim, ...(hasLogVolume ? [LOG_CLAIM] : [])].map((claim) => `${claim}-${name}`)
  const replace = `${kubectl} delete pvc ${claims.join(' ')} --wait=false && ${kubectl} delete pod ${name}`
  const others = idsUpTo(INITIAL_MEMBERS_MAX).flatMap((id) =>
    id === pod.id ? [] : `${podHostName(pod, id)}:${podClientPort(pod)}`,
  )
  const restore = `tskeeper restore ${directories.join(' --logs ')} --server ${others.join(',')} --end-sessions`
  const look = `${kubectl} exec ${name} -- tskeeper shell --server ${others.join(',')} ls /`
  // Once the pod has joined, a repeated line would overwrite the only copy of its former files, or restore its new ones.
  const isWaiting = `${kubectl} exec ${name} -- tskeeper status | grep -q 'Server ${pod.id} waits for an operator'`
  return {
    takeOthers: `${isWaiting} && ${kubectl} exec ${name} -- tar c ${directories.join(' ')} > ${name}.tar && ${replace}`,
    keepOwn: `${isWaiting} && ${look} && ${kubectl} exec -i ${name} -- ${restore} && ${replace}`,
  }
}
