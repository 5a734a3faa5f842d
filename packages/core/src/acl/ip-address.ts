// Parses IP addresses for comparison, and formats them as `ip` identities: dotted decimal, or eight hexadecimal groups without
// "::".

/** The 16-bit groups of an address, most significant first: two for IPv4, eight for IPv6. */
export type ParsedIpAddress = readonly number[]

export const IPV4_GROUP_COUNT = 2
export const IPV6_GROUP_COUNT = 8

/** Parses an IPv4 or IPv6 address. Returns null if the text is neither. */
export function parseIpAddress(text: string): ParsedIpAddress | null {
  return text.includes(':') ? parseIpv6(text) : parseIpv4(text)
}

/**
 * The `ip` identity of a connection from this address. An IPv4-mapped address is written as IPv4, and a zone ("%eth0") is
 * dropped. Text that is not an address is returned unchanged.
 */
export function canonicalIpText(address: string): string {
  const zone = address.indexOf('%')
  const groups = parseIpAddress(zone < 0 ? address : address.slice(0, zone))
  if (groups === null) return address
  if (groups.length === IPV4_GROUP_COUNT) return ipv4Text(groups)
  if (isIpv4Mapped(groups)) return ipv4Text(groups.slice(IPV6_GROUP_COUNT - IPV4_GROUP_COUNT))
  return groups.map((group) => group.toString(16)).join(':')
}

function parseIpv4(text: string): ParsedIpAddress | null {
  const parts = text.split('.')
  if (parts.length !== 4) return null
  const bytes: number[] = []
  for (const part of parts) {
    if (!DECIMAL.test(part)) return null
    const byte = Number(part)
    if (byte > 255) return null
    bytes.push(byte)
  }
  const [first = 0, second = 0, third = 0, fourth = 0] = bytes
  return [first * 256 + second, third * 256 + fourth]
}

export function parseIpv6(text: string): ParsedIpAddress | null {
  const halves = text.split('::')
  if (halves.length > 2) return null
  const [headText = '', tailText = ''] = halves
  const isShortened = halves.length === 2
  const head = parseGroups(headText, !isShortened)
  const tail = parseGroups(tailText, true)
  if (head === null || tail === null) return null
  const missing = IPV6_GROUP_COUNT - head.length - tail.length
  if (isShortened) return missing < 1 ? null : [...head, ...new Array<number>(missing).fill(0), ...tail]
  return missing === 0 ? head : null
}

/** Parses colon-separated groups. With `mayEndInIpv4`, the last two groups may be written as an IPv4 address. */
function parseGroups(text: string, mayEndInIpv4: boolean): number[] | null {
  if (text === '') return []
  const groups: number[] = []
  const parts = text.split(':')
  for (const [index, part] of parts.entries()) {
    if (HEXADECIMAL.test(part)) {
      groups.push(Number.parseInt(part, 16))
      continue
    }
    const ipv4 = mayEndInIpv4 && index === parts.length - 1 ? parseIpv4(part) : null
    if (ipv4 === null) return null
    groups.push(...ipv4)
  }
  return groups
}

/** Whether the address is in ::ffff:0:0/96. */
function isIpv4Mapped(groups: ParsedIpAddress): boolean {
  return groups[5] === 0xffff && groups.slice(0, 5).every((group) => group === 0)
}

function ipv4Text(groups: ParsedIpAddress): string {
  return groups.map((group) => `${group >>> 8}.${group & 255}`).join('.')
}

/** Leading zeros are ignored; they do not mean octal. */
const DECIMAL = /^0{0,8}[0-9]{1,3}$/
const HEXADECIMAL = /^[0-9a-fA-F]{1,4}$/
