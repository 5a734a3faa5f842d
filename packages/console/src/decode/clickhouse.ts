// ClickHouse stores lines of the form `name: value`.

import type { DecodedField, NodeDataDecoder } from './decoder.ts'

/** `<table>/replicas/<replica>/host` */
export const decodeClickHouseReplica: NodeDataDecoder = ({ path, text }) => {
  const name = /\/replicas\/([^/]+)\/host$/.exec(path)?.[1]
  const details = linesOf(text)
  return name === undefined || !details.some(([key]) => key === 'tcp_port')
    ? null
    : { what: `ClickHouse replica ${name}`, details }
}

/** `/clickhouse/task_queue/ddl/query-<number>` */
export const decodeClickHouseQuery: NodeDataDecoder = ({ path, text }) => {
  const details = linesOf(text)
  const isQuery = /\/ddl\/query-\d+$/.test(path) && details.some(([key]) => key === 'query')
  return isQuery ? { what: 'ClickHouse distributed DDL query', details } : null
}

function linesOf(text: string | null): DecodedField[] {
  return Array.from((text ?? '').matchAll(/^([a-z_]+): (.+)$/gm), ([, name = '', value = '']) => [name, value] as const)
}
