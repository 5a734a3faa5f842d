// Turns the manual and the queries into comparable terms.

const STOP_WORDS = new Set(
  `a about am an and any are as at be been being between but by can could did do does doing for from getting had happen happens has
  have how i if in into is it its me must my need of on or our please possible s should so some than that the their them then there
  these they this to us use used using via want was way we were what when where which while will with would you your`.split(
    /\s+/,
  ),
)

/** Words that say little about the subject of a question. They still count, because some are also the names of commands. */
const VAGUE_WORDS = new Set(
  `across after all also always best enable find get good handle high implement just keep know make no not one only out run see set
  still support take too tskeeper up who why without work zookeeper`.split(/\s+/),
)

/** Forms that the suffix rules would miss, or would confuse with another word. */
const STEMS = new Map(
  Object.entries({
    children: 'child',
    deletion: 'delet',
    died: 'die',
    dies: 'die',
    expiration: 'expir',
    expiry: 'expir',
    failure: 'fail',
    held: 'hold',
    https: 'https',
    hung: 'hang',
    installation: 'install',
    loss: 'los',
    lost: 'los',
    production: 'production',
    recovery: 'recover',
    security: 'secur',
    setting: 'setting',
    stale: 'stale',
    written: 'writ',
  }),
)

/** Strips inflections, and unifies British and American spelling. Porter's stemmer would also merge "container" with "contain". */
export function stem(word: string): string {
  const singular = word.replace(/(?<=..)ie[sd]$/, 'y').replace(/(?<=..[^su])s$/, '')
  const base =
    STEMS.get(word) ??
    STEMS.get(singular) ??
    singular
      .replace(/iz(?=e|ing|ation)/, 'is')
      .replace(/(?<=is|ur)ation$|(?<=...t)ion$|(?<=[aeiouy].*[^e])(?:ed|ing)$|(?<=...)e$/, '')
  return base.replace(/(?<=..)([bglmnprt])\1$/, '$1')
}

/** The words in lower case. `ConnectionLoss` and `CONNECTION_LOSS` both become "connection", "loss". */
export function wordsOf(text: string): string[] {
  const plain = text
    .replaceAll(/&#?\w+;/g, ' ')
    .replaceAll(/\b(?:\w+n['’]t|cannot|wont|cant|doesnt)\b/gi, 'not')
    .replaceAll(/ZooKeeper|ClickHouse|BullMQ|(?:Type|Java)Script|OpenTelemetry|macOS/g, (name) => name.toLowerCase())
    .replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' ')
  return plain.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? []
}

export function isStopWord(word: string): boolean {
  return STOP_WORDS.has(word)
}

export function isVague(word: string): boolean {
  return VAGUE_WORDS.has(word) || VAGUE_WORDS.has(stem(word))
}

export function termsOf(text: string): string[] {
  return wordsOf(text).flatMap((word) => (isStopWord(word) ? [] : stem(word)))
}
