// The timestamp format of the server log and the audit log.

/** Formats timestamps. Caches the text of the latest second, which most lines share with the previous line. */
export class LogTimestampFormatter {
  private second = Number.NaN
  private secondText = ''

  /** `2026-11-20 18:06:00,123` in the local time zone. */
  text(nowMs: number): string {
    const second = Math.floor(nowMs / 1000)
    if (second !== this.second) {
      const date = new Date(second * 1000)
      const day = `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())}`
      this.secondText = `${day} ${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())}`
      this.second = second
    }
    return `${this.secondText},${String(nowMs - second * 1000).padStart(3, '0')}`
  }
}

function two(value: number): string {
  return String(value).padStart(2, '0')
}
