// Messages quote a wrong argument, and logs keep messages. A key or a login that was put in the wrong place must not get there.

/** Up to the end of the block, or of a block that is cut short. Line breaks may be escaped, or replaced with spaces. */
const PRIVATE_KEY = /-*BEGIN [A-Z\d ]*PRIVATE KEY-*(?:[\s\S]*?END [A-Z\d ]*PRIVATE KEY-*|[\s\S]*)/g
/** `-----BEGIN` in base64. */
const ENCODED_PEM = /LS0tLS1CRUdJTi[\w+/=]*(?:\r?\n[\w+/=]+$)*/gm
/** Our own advice has the placeholder `password`. A name such as `daily digest 08:00` has a time instead of a user. */
const LOGIN = /(?<![\w/-])((?:digest|sasl) (?!\d+:)[^\s:]+:)(?!(?:password|PASSWORD)(?:['`]|, |$))\S.*/g
const URL_LOGIN = /(:\/\/[^\s/:]+:)[^\s/]+(?=@)/g

/** Replaces private keys and the passwords of logins. A password may have spaces, so it takes the rest of its line with it. */
export function withoutSecrets(text: string): string {
  return text
    .replace(PRIVATE_KEY, '[a private key]')
    .replace(ENCODED_PEM, '[PEM text in base64]')
    .replace(LOGIN, '$1[a password]')
    .replace(URL_LOGIN, '$1[a password]')
}
