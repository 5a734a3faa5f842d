import { expect, test } from 'vitest'
import { securityChecks } from '../../src/doctor/checks/security.ts'
import { exampleEnsembleInfo, exampleMember } from './example-info.ts'

test('a failed checklist item gives one finding for all affected members, and a member without a checklist causes a warning', () => {
  const security = { 'restore without login': ['restore on 0.0.0.0'] }
  const info = exampleEnsembleInfo([exampleMember(1, {}, { security }), exampleMember(2, {}, { security }), exampleMember(3)])
  expect(securityChecks(info).flatMap(({ run }) => run(info))).toMatchObject([
    { severity: 'warning', problem: 'The security checklist was not checked for server 3.' },
    { severity: 'error', problem: expect.stringMatching(/\nServer 1: restore on 0\.0\.0\.0\nServer 2: restore on 0\.0\.0\.0$/) },
  ])
})

test('no checklist item is listed as passed if no member reports its checklist', () => {
  expect(securityChecks(exampleEnsembleInfo()).map(({ name }) => name)).toEqual(['security: members checked'])
})
