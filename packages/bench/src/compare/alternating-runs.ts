/** The results of sides A and B. `a[i]` and `b[i]` were measured back to back. */
export interface PairedResults<Value> {
  readonly a: readonly Value[]
  readonly b: readonly Value[]
}

/** Measures each of the two subjects `repeats` times, in alternating order: A B, B A, A B, ... */
export async function measureAlternately<Subject, Value>(
  pair: readonly [Subject, Subject],
  repeats: number,
  measure: (subject: Subject) => Promise<Value>,
): Promise<PairedResults<Value>> {
  const a: Value[] = []
  const b: Value[] = []
  for (let repeat = 0; repeat < repeats; repeat++) {
    const turn = repeat % 2 === 0 ? pair : [...pair].reverse()
    for (const subject of turn) (subject === pair[0] ? a : b).push(await measure(subject))
  }
  return { a, b }
}

/** Selects one figure of each measurement. */
export function pickMetric<Figures, Key extends keyof Figures>(
  turns: PairedResults<Figures>,
  key: Key,
): PairedResults<Figures[Key]> {
  return { a: turns.a.map((figures) => figures[key]), b: turns.b.map((figures) => figures[key]) }
}
