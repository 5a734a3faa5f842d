// Disks of other installations, as they exist where servers were set up more than once. Their zxids and epochs are similar to
// those of the ensemble, or later.

import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { LOAD_ROOT } from '../../support/ensemble-load.ts'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { RawClient } from '../../support/raw-client.ts'
import { createServerDirectory, releasePort, startServer } from '../../support/server-process.ts'

/** The epochs for which there is a disk. Each costs a start of the server. */
const EPOCHS = 9
const WRITES = 20

export class ForeignDisks {
  readonly #directory = createServerDirectory('foreign')
  readonly #folders: string[] = []

  /** Creates the disk of a standalone server, and one for each epoch of a small ensemble. */
  static async make(): Promise<ForeignDisks> {
    const disks = new ForeignDisks()
    const directory = createServerDirectory('lone')
    disks.#keep(await serveAlone(directory, 'lone'))
    rmSync(directory, { recursive: true, force: true })

    await using ensemble = await ProcessEnsemble.plan([{ target: 'ours' }], { config: { standaloneEnabled: 'false' } })
    for (let epoch = 1; epoch <= EPOCHS; epoch++) {
      await ensemble.launch(1)
      await ensemble.whenServing()
      await write(await ensemble.connect(1), `epoch-${epoch}`)
      await ensemble.stop(1)
      disks.#keep(join(ensemble.serverDirectory(1), 'data', 'version-2'))
    }
    return disks
  }

  #keep(folder: string): void {
    const copy = join(this.#directory, String(this.#folders.length))
    cpSync(folder, copy, { recursive: true })
    this.#folders.push(copy)
  }

  /** `pick` is in [0, 1). */
  choose(pick: number): { readonly folder: string; readonly epoch: number } {
    const epoch = Math.floor(pick * this.#folders.length)
    return { folder: this.#folders[epoch] ?? '', epoch }
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true })
  }
}

/** Runs a standalone server on the data in this directory, if there are any, with one client. Returns the end of its history. */
export async function serveAlone(directory: string, name: string): Promise<string> {
  const server = await startServer({ target: 'ours', directory })
  await write(await RawClient.connect(server.host, server.port), name)
  await server.stop()
  releasePort(server.port)
  return join(directory, 'data', 'version-2')
}

/** Created among the nodes of the load, where the checks would notice it. */
async function write(client: RawClient, name: string): Promise<void> {
  if ((await client.exists(LOAD_ROOT)) === null) await client.create(LOAD_ROOT, '')
  for (let index = 0; index < WRITES; index++) {
    const path = `${LOAD_ROOT}/foreign-${name}-${index}`
    await client.create(path, '')
    await client.setData(path, 'of another installation')
  }
  await client.close()
}
