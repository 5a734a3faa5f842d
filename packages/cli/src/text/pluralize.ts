/** A count with its noun, such as "1 node" or "2 nodes". */
export function pluralize(count: number, what: string): string {
  return count === 1 ? `1 ${what}` : `${count} ${what}s`
}
