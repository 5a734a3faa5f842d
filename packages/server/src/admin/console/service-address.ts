// Reads the address from the node of a service's instance, in the JSON of our `ServiceRegistry` and of Curator.

/** Both write the address before the payload, so the start of the data is enough, however large the payload is. */
const INSTANCE_START_BYTES = 1024

const STRING = String.raw`"(?:[^"\\]|\\.)*"`
const INSTANCE_START = new RegExp(
  String.raw`^\{"name":${STRING},"id":${STRING},"address":"([^"\\]+)","port":(\d+|null),"sslPort":(\d+|null),`,
)

/** Returns `host:port`, or null for other data. */
export function serviceAddressOf(data: Uint8Array | null): string | null {
  const [, host, ...ports] = INSTANCE_START.exec(Buffer.from(data?.subarray(0, INSTANCE_START_BYTES) ?? []).toString()) ?? []
  if (host === undefined) return null
  const port = ports.find((each) => each !== 'null')
  return port === undefined ? host : `${host.includes(':') && !host.startsWith('[') ? `[${host}]` : host}:${port}`
}

/** Both end the data with this field. */
export function isInstanceEnabled(data: Uint8Array | null): boolean {
  const end = '"enabled":false}'
  return Buffer.from(data?.subarray(-end.length) ?? []).toString() !== end
}
