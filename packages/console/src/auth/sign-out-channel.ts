// Tells all tabs of this console that the user signs out. To the other tabs, a sign-out would otherwise look like a restart.

const CHANNEL_NAME = 'tskeeper-sign-out'

export function announceSignOut(): void {
  const channel = new BroadcastChannel(CHANNEL_NAME)
  channel.postMessage(null)
  channel.close()
}

/** Calls `listener` for a sign-out in any tab, including this one. Returns a function that unsubscribes. */
export function onSignOut(listener: () => void): () => void {
  const channel = new BroadcastChannel(CHANNEL_NAME)
  channel.addEventListener('message', listener)
  return () => channel.close()
}
