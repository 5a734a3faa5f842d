// An operator starts a server with the wrong `dataLogDir`. Each step returns the function for its end, or null if it does nothing.

import { lastLoggedZxidIn } from '../invariants/durable-log.ts'
import { Violation } from '../invariants/violation.ts'
import { LOG_DIRECTORY, type ServerNode } from '../world/server-node.ts'

const LOGS = `${LOG_DIRECTORY}/version-2`
const COPY_DIRECTORY = '/copied-logs'
const COPIES = `${COPY_DIRECTORY}/version-2`
/** The time that a server needs to either start or reject its data directories. */
const START_MS = 50

type Restart = (node: ServerNode) => void

function startWith(node: ServerNode, logDirectory: string | null, restart: Restart): void {
  node.killProcess()
  node.logDirectory = logDirectory
  node.machine.world.after(0, () => restart(node))
}

/** Restarts the server without `dataLogDir`, if it has logs. */
export function startWithoutLogDirectory(node: ServerNode, restart: Restart): (() => void) | null {
  const { disk } = node.disk
  if (!disk.exists(LOGS) || !disk.list(LOGS).some((name) => name.startsWith('log.'))) return null
  startWith(node, null, restart)
  return () => startWith(node, LOG_DIRECTORY, restart)
}

/** Copies the log directory. If the server has logged more by the end of the fault, it must refuse to start with the copy. */
export function startWithStaleLogs(
  node: ServerNode,
  restart: Restart,
  wasCorrupted: (node: ServerNode) => boolean,
): (() => void) | null {
  const { disk } = node.disk
  const { world, name: server } = node.machine
  if (!disk.exists(LOGS)) return null
  const files = disk.list(LOGS).map((name) => ({ name, bytes: disk.readFile(`${LOGS}/${name}`).slice() }))
  const copiedZxid = lastLoggedZxidIn(disk, LOGS)
  return () => {
    if (node.disk.disk !== disk || wasCorrupted(node) || lastLoggedZxidIn(disk.lookAfterCrash(), LOGS) <= copiedZxid) return
    node.killProcess()
    // Use a clone, so that the disk's injected faults do not affect the operator's writes.
    const copy = disk.clone()
    copy.capacityBytes = Number.POSITIVE_INFINITY
    copy.makeDirectory(COPIES)
    for (const name of copy.list(COPIES)) copy.remove(`${COPIES}/${name}`)
    for (const { name, bytes } of files) copy.writeFile(`${COPIES}/${name}`, bytes)
    node.replaceDisk(copy)
    node.logDirectory = COPY_DIRECTORY
    restart(node)
    node.logDirectory = LOG_DIRECTORY
    const { incarnation } = node.machine
    world.after(START_MS, () => {
      if (incarnation.isAlive && node.server !== null)
        world.fail(new Violation('histories are kept', `${server} runs with a log directory that lacks its last transactions`))
      restart(node)
    })
  }
}
