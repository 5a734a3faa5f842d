// A user's zoo.cfg or added lines override the variables. This file detects when that drops security settings or members.

import { entryOfFileKey } from '@tskeeper/server/config'

/** Security settings that must keep exactly the requested value. */
const EXACT = new RegExp(
  `^(${[
    String.raw`(sslQuorum|sessionRequireClientSASLAuth|enforce\.auth\.enabled|quorum\.auth\.\w+Sasl)=true`,
    String.raw`ssl\.(quorum\.)?((hostnameVerification|crl|ocsp)=true|clientAuth=need|(enabledProtocols|ciphersuites)=.+)`,
    String.raw`(admin\.enableServer|client\.portUnification)=false|skipACL=no|enforce\.auth\.schemes=.+`,
    String.raw`((secure)?clientPortAddress|admin\.serverAddress)=(?!0\.0\.0\.0$|::$).+`,
  ].join('|')})$`,
  'i',
)
/** Security settings that must be present, with any value. */
const PRESENT = /^(secureClientPort|java\.security\.auth\.login\.config|ssl\.(quorum\.)?(server\.)?trustStore\.location)$/

/** Returns the settings in `asked` that would not take effect with this file and these `-D` flags. */
export function lostSettings(asked: ReadonlyMap<string, string>, file: ReadonlyMap<string, string>, flags: string): string[] {
  const properties = new Map([...flags.matchAll(/-D([\w.]+)=["']?([^\s"']*)/g)].map(([, name, value]) => [name, value]))
  const inFile = new Map([...file].map(([name, value]) => [entryOfFileKey(name)?.key ?? name, value]))
  const valueOf = (key: string): string => {
    const entry = entryOfFileKey(key)
    return (inFile.get(entry?.key ?? key) ?? properties.get(entry?.property ?? key) ?? entry?.defaultText ?? '').toLowerCase()
  }
  const isDynamic = file.has('dynamicConfigFile')
  const isLost = (key: string, value: string): boolean => {
    if (/^server\.\d+$/.test(key)) return countServers(asked) > 1 && !isDynamic && countServers(file) < 2
    // A reconfiguration moves the address to the list of members.
    if (key === 'clientPortAddress' && isDynamic) return false
    if (key === 'admin.serverAddress' && valueOf('admin.enableServer') === 'false') return false
    return PRESENT.test(key) ? valueOf(key) === '' : EXACT.test(`${key}=${value}`) && valueOf(key) !== value.toLowerCase()
  }
  return [...asked].flatMap(([key, value]) => (isLost(key, value) ? `${key}=${value}` : []))
}

export function countServers(keys: ReadonlyMap<string, string>): number {
  return [...keys.keys()].filter((key) => key.startsWith('server.')).length
}
