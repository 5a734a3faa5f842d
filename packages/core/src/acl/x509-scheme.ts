import type { AclScheme } from './acl-scheme.ts'

/**
 * The subject of a client certificate in RFC 2253 form, such as `CN=alice,O=Example\, Inc.,C=DE`. Ids are compared as strings.
 */
export const x509Scheme: AclScheme = {
  name: 'x509',
  countsForAuth: true,
  isValid: isDistinguishedName,
  matches(identityId: string, aclId: string): boolean {
    return identityId === aclId
  },
  displayUser(id: string): string {
    return id
  },
}

/**
 * Matches one attribute and its value, which is plain with escapes, quoted, or hexadecimal. The keywords are those that Java
 * knows; other attributes are written as OIDs. The alternatives do not overlap, which prevents catastrophic backtracking.
 */
const ATTRIBUTE = new RegExp(
  String.raw` *(?:(?:OID\.)?[0-2](?:\.\d+)+|CN|C|L|ST|S|OU|O|T|IP|STREET|DC|DNQUALIFIER|DNQ|SURNAME|GIVENNAME|INITIALS|GENERATION|EMAILADDRESS|EMAIL|UID|SERIALNUMBER) *=` +
    String.raw`(?:#(?:[\da-f]{2}){2,}| *"(?:[^"\\]|\\.)*" *|(?!#)(?:[^,;+"<>\\]|\\(?:[\da-f]{2}|[ ,;+"<>\\=#]))*)`,
  'iy',
)
const SEPARATORS = ',;+'
/** Longer names are invalid, because `ATTRIBUTE` overflows the stack on a few million characters. Real names are far shorter. */
const LENGTH_MAX = 1024 * 1024

function isDistinguishedName(text: string): boolean {
  if (text === '') return true
  if (text.length > LENGTH_MAX) return false
  for (let at = 0; ; at++) {
    ATTRIBUTE.lastIndex = at
    if (!ATTRIBUTE.test(text)) return false
    at = ATTRIBUTE.lastIndex
    if (at === text.length) return true
    if (!SEPARATORS.includes(text.charAt(at))) return false
  }
}
