// The namespace `rules`: argument validation for the public APIs.

export * from './call-validation.ts'
// The names in earlier releases.
export {
  createValidator as checker,
  type MethodSignatures as Methods,
  type ValidationReporter as Reporter,
} from './call-validation.ts'
export * from './value-rules.ts'
export {
  checkField as checkPart,
  errorWhenOff as whenOff,
  formatValue as shown,
  isDefaultValue as isUsual,
  isOptionsObject as isFields,
  NEVER_CALLED_HINT as NEVER_CALLED,
  NEVER_CALLED_HINT as NO_CALLBACKS,
  neverIgnored as vital,
  type OptionAdvice as Advice,
  type OptionRules as Table,
  parseBoolean as truthOf,
  sameAdviceFor as each,
  unknownKeyError as refusal,
  ValidationFailure as Mistake,
  withDefault as byDefault,
} from './value-rules.ts'
