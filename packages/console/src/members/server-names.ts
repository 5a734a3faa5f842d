const list = new Intl.ListFormat('en-GB')

/** `Server 2`, or `The server` for a standalone server, whose id is null (0 in its journal). */
export function serverName(server: number | null): string {
  return server === null || server === 0 ? 'The server' : `Server ${server}`
}

/** `Servers 1, 2 and 3` */
export function serverNames(servers: readonly number[]): string {
  return servers.length > 1 ? `Servers ${list.format(servers.map(String))}` : serverName(servers[0] ?? null)
}
