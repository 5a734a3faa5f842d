/**
 * Resolves a package as `require` does: in each `node_modules` above this file, and then in NODE_PATH, which `import` ignores.
 */
export function findPackage(name: string): string | null {
  const { createRequire } = process.getBuiltinModule('node:module')
  const { pathToFileURL } = process.getBuiltinModule('node:url')
  try {
    return pathToFileURL(createRequire(import.meta.url).resolve(name)).href
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND') return null
    throw error
  }
}

/** Loads the module that `findPackage` has found. */
export async function importPackage(url: string): Promise<unknown> {
  // In a single executable, `import()` loads only Node's own modules.
  if (!process.getBuiltinModule('node:sea')?.isSea()) return import(url)
  return process.getBuiltinModule('node:module').createRequire(url)(process.getBuiltinModule('node:url').fileURLToPath(url))
}
