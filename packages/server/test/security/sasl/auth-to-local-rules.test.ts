import { expect, test } from 'vitest'
import { AuthToLocalRules } from '../../../src/security/sasl/auth-to-local-rules.ts'

test.each([
  ['DEFAULT', 'bob@HOME', 'bob@HOME'],
  ['DEFAULT', 'hbase/h.test@HOME', 'hbase/h.test@HOME'],
  ['DEFAULT', 'bob@OTHER', null],
  ['DEFAULT', 'a/b/c@HOME', null],
  ['DEFAULT', 'a\\/b@HOME', null],
  ['', 'bob@HOME', null],
  ['RULE:[2:$1@$0](nn@HOME)s/.*/hdfs/ DEFAULT', 'nn/h@HOME', 'hdfs/h@HOME'],
  ['RULE:[2:$1@$0](nn@HOME)s/.*/hdfs/ DEFAULT', 'nn@HOME', 'nn@HOME'],
  ['RULE:[2:$1@$0](nn@HOME)s/.*/hdfs/ DEFAULT', 'ann/h@HOME', 'ann/h@HOME'],
  ['DEFAULT RULE:[1:x]', 'bob@HOME', 'bob@HOME'],
  ['RULE:[1:$1](a|b)', 'ab@OTHER', null],
  ['RULE:[2:$2-$1]DEFAULT', 'a/b@OTHER', 'b-a/b@OTHER'],
  ['RULE:[1:$1]s/a/o/', 'banana@X', 'bonana@X'],
  ['RULE:[1:$1]s/a/o/g', 'banana@X', 'bonono@X'],
  ['RULE:[1:$1]s/(.)(.*)/$2$1\\$$0/', 'bob@X', 'obb$bob@X'],
  ['RULE:[1:$1]s/(?i)B/p/', 'bob@X', 'pob@X'],
  ['RULE:[1:$1]s/x/y/', '$&$0@X', '$&$0@X'],
  ['RULE:[1:$1@$0](.*@\\QA.B\\E$)s/@\\QA.B\\E$//', 'bob@A.B', 'bob@A.B'],
  ['RULE:[1:$1@$0](.*@\\QA.B\\E$)s/@\\QA.B\\E$//', 'bob@AXB', null],
  ['RULE:[1:$1](\\A\\p{Lower}[]\\p{Digit}]+\\z)', 'b]7@X', 'b]7@X'],
  // A result with a realm ends the search.
  ['RULE:[1:$1@$0] DEFAULT', 'bob@HOME', null],
])('the rules "%s" turn %s into %s', (rules, principal, expected) => {
  expect(new AuthToLocalRules(rules, 'HOME').apply(principal)).toBe(expected)
})

test('DEFAULT applies to nobody without a default realm', () => {
  expect(new AuthToLocalRules('DEFAULT', null).apply('bob@')).toBeNull()
})

test.each([
  ['DEFAULT, RULE:[1:$1]', 'no valid rule at ", RULE:[1:$1]": write DEFAULT or RULE:'],
  ['RULE:[1:$1]s/a/b//L', 'no valid rule at "/L"'],
  ['RULE:[1:$2]', 'invalid rule "RULE:[1:$2]": the format has $2, and may use $0 to $1'],
  ['RULE:[1:$1]s/a/$1/', 'the replacement has $1, and may use $0 to $0'],
  ['RULE:[1:$1](*)', 'invalid rule "RULE:[1:$1](*)"'],
  ['RULE:[1:$1](\\h)', '\\h is not supported'],
  ['RULE:[1:$1]([a-z&&[^b]])', '&& is not supported in a character class'],
])('the rules "%s" are refused', (rules, message) => {
  expect(() => new AuthToLocalRules(rules, 'HOME')).toThrow(message)
})
