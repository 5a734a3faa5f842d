type ResultOf<Member> = Member extends (...call: never[]) => infer Result ? Result : Member
/** The members of `Effects` from which a state machine expects a result. */
type ReturnValues<Effects> = {
  [Name in keyof Effects as undefined extends ResultOf<Effects[Name]> ? never : Name]: Effects[Name]
}

/**
 * The effects of a stopped state machine, which do nothing. A failed disk write ends a role in the middle of an input. The state
 * machine still finishes that input, but its later effects rely on the write, so they must reach neither the disk nor a peer.
 */
export function createNoOpEffects<Effects>(returnValues: NoInfer<ReturnValues<Effects>>): Effects {
  return new Proxy(returnValues, { get: (target, name) => Reflect.get(target, name) ?? ((): void => {}) }) as Effects
}
