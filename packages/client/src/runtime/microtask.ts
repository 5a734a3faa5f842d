const settled = Promise.resolve()

/**
 * Runs the callback in a microtask. Avoids `queueMicrotask`, because fake timers in tests replace it and events would never
 * arrive.
 */
export function runInMicrotask(callback: () => void): void {
  void settled.then(callback)
}
