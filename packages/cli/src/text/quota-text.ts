// The data format of quota nodes. Limits look like `count=1,bytes=10=;byteHardLimit=20;countHardLimit=3`, where -1 means no
// limit. The extra `=` makes older parsers stop after the second pair.

/** The soft and hard limits of a quota. */
export interface QuotaLimits {
  readonly count: number
  readonly bytes: number
  readonly countHardLimit: number
  readonly byteHardLimit: number
}

/** The current usage of a quota. */
export interface QuotaUsage {
  readonly count: number
  readonly bytes: number
}

export const NO_QUOTA_LIMITS: QuotaLimits = { count: -1, bytes: -1, countHardLimit: -1, byteHardLimit: -1 }

/** Parses the limits. Missing values are -1. */
export function parseQuotaLimits(text: string): QuotaLimits {
  const number = readNumbers(text)
  return {
    count: number.get('count') ?? -1,
    bytes: number.get('bytes') ?? -1,
    countHardLimit: number.get('countHardLimit') ?? -1,
    byteHardLimit: number.get('byteHardLimit') ?? -1,
  }
}

/** Formats the limits so that Apache's older releases can also parse them. */
export function formatQuotaLimits(limits: QuotaLimits): string {
  const { count, bytes, countHardLimit, byteHardLimit } = limits
  return `count=${count},bytes=${bytes}=;byteHardLimit=${byteHardLimit};countHardLimit=${countHardLimit}`
}

/** Parses the usage. Missing values are 0. */
export function parseQuotaUsage(text: string): QuotaUsage {
  const number = readNumbers(text)
  return { count: number.get('count') ?? 0, bytes: number.get('bytes') ?? 0 }
}

/** `count=2,bytes=0`. */
export function formatQuotaUsage(usage: QuotaUsage): string {
  return `count=${usage.count},bytes=${usage.bytes}`
}

function readNumbers(text: string): Map<string, number> {
  return new Map([...text.matchAll(/(\w+)=(-?\d+)/g)].map((match) => [match[1] ?? '', Number(match[2])]))
}
