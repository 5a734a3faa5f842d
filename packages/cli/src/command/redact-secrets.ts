// Redacts private keys and passwords. Error messages quote invalid arguments and end up in logs, so a misplaced secret could leak.

/** Matches up to the end of the PEM block, even a truncated one. Line breaks may be escaped, or replaced with spaces. */
const PRIVATE_KEY = /-*BEGIN [A-Z\d ]*PRIVATE KEY-*(?:[\s\S]*?END [A-Z\d ]*PRIVATE KEY-*|[\s\S]*)/g
/** `-----BEGIN` in base64. */
const ENCODED_PEM = /LS0tLS1CRUdJTi[\w+/=]*(?:\r?\n[\w+/=]+$)*/gm
/** Matches credentials, but not the placeholder `password` in our own hints, or a name with a time such as `daily digest 08:00`. */
const LOGIN = /(?<![\w/-])((?:digest|sasl) (?!\d+:)[^\s:]+:)(?!(?:password|PASSWORD)(?:['`]|, |$))\S.*/g
const URL_LOGIN = /(:\/\/[^\s/:]+:)[^\s/]+(?=@)/g

/** Redacts private keys and passwords. A password may contain spaces, so the rest of its line is redacted too. */
export function withoutSecrets(text: string): string {
  return text
    .replace(PRIVATE_KEY, '[a private key]')
    .replace(ENCODED_PEM, '[PEM text in base64]')
    .replace(LOGIN, '$1[a password]')
    .replace(URL_LOGIN, '$1[a password]')
}
