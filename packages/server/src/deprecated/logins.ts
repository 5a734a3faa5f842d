/**
 * @deprecated `@tskeeper/server/logins` remains for existing programs, and gains no exports.
 * @packageDocumentation
 */

export {
  checkAcceptingLogin,
  checkConnectingLogin,
  type KerberosLogin,
  kerberosLoginOf,
  type Login,
  LoginFileError,
  loginFileProperties,
  loginOf,
  parseLoginFile,
} from '../security/sasl/logins.ts'
