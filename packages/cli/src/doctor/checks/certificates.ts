import { capitalize, type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

const WARNING_DAYS = 30
const ERROR_DAYS = 7

/** Reports certificates that have expired or expire soon. */
export function checkCertificates(info: EnsembleInfo): readonly Finding[] {
  return membersWithDiagnosis(info).flatMap(({ name, diagnosis }) =>
    Object.entries(diagnosis.certificates).flatMap(([use, daysLeft]): Finding[] => {
      if (daysLeft > WARNING_DAYS) return []
      const when = daysLeft < 0 ? 'has expired' : daysLeft < 1 ? 'expires today' : `expires in ${Math.floor(daysLeft)} days`
      return [
        {
          severity: daysLeft <= ERROR_DAYS ? 'error' : 'warning',
          problem: `The certificate that ${name} presents to ${WHOM[use] ?? use} ${when}.`,
          meaning: `${capitalize(name)} cannot accept new connections that use this certificate once it has expired.`,
          remedy:
            'Replace the certificate. With sslQuorumReloadCertFiles=true and client.certReload=true the server loads it without a restart; see docs/operating/tls.md.',
        },
      ]
    }),
  )
}

const WHOM: Readonly<Record<string, string>> = {
  clients: 'clients',
  servers: 'the other servers',
  admin: 'users of its admin port',
}
