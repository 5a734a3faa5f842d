// The login file parser, exported for clients such as the shell.

export { LoginFileError, parseLoginFile } from './login-file.ts'
export { type KerberosLogin, kerberosLoginOf, type Login, loginOf } from './login-section.ts'
