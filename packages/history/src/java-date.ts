// Formats times as Java's `Date.toString` does. Scripts parse this format in the output of `dump`, the shell and the snapshot tools.

/** Each locale has short names for the time zones of its own region, and offsets such as `GMT+1` for the others. */
const LOCALES = ['en-US', 'en-GB', 'en-AU', 'en-NZ', 'en-IN', 'en-ZA']

/** The day, year, time and zone in the result of JavaScript's `Date.toString`. */
const FIELDS = /^(\w+ \w+ \d+) (\S+) (\S+) (.*)$/

/** Short zone names by year and JavaScript's zone text. A lookup takes milliseconds. */
const zoneNames = new Map<string, string>()

/** Formats `Fri Nov 20 15:55:05 UTC 2026` in the local time zone. A zone without a short name is shown as `GMT+9`. */
export function javaDateText(timeMs: number): string {
  const text = new Date(timeMs).toString()
  const [, day, year, time, zone] = FIELDS.exec(text) ?? []
  if (zone === undefined) return text
  // Fast path for UTC, which most servers use. Creating the first `Intl` formatter blocks the thread for 20 ms or more.
  if (zone === 'GMT+0000 (Coordinated Universal Time)') return `${day} ${time} UTC ${year}`
  const key = `${year} ${zone}`
  if (!zoneNames.has(key)) zoneNames.set(key, zoneName(timeMs))
  return `${day} ${time} ${zoneNames.get(key)} ${year}`
}

function zoneName(timeMs: number): string {
  let offset: string | undefined
  for (const locale of LOCALES) {
    const parts = new Intl.DateTimeFormat(locale, { timeZoneName: 'short' }).formatToParts(timeMs)
    const name = parts.find(({ type }) => type === 'timeZoneName')?.value ?? 'UTC'
    if (!/^GMT[+-]/.test(name)) return name
    offset ??= name
  }
  return offset ?? 'UTC'
}
