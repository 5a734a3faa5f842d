import { SERVER_VERSION } from '../../config/version.ts'

export const EXPORTER_PACKAGE = '@tskeeper/opentelemetry'

export const EXPORTER_MISSING: string =
  `tracing.endpoint needs the package ${EXPORTER_PACKAGE} ${SERVER_VERSION}, and the server cannot start without it: install it with npm next to ` +
  'the server, or name its node_modules directory in NODE_PATH, or remove the setting (see docs/operating/tracing.md)'
