// The namespace `rules`: argument validation for the public APIs.

export * from './call-validation.ts'
export * from './value-rules.ts'
