// Decoders describe the data that well-known applications store in nodes. A decoder returns null for a node that it does not
// recognize. To add one, put it in its own file and list it in `decode-node.ts`.

import { timeText } from '../text/quantities.ts'

export interface NodeContent {
  readonly path: string
  readonly bytes: Uint8Array
  /** Null if the data is binary. */
  readonly text: string | null
  /** The parsed text, if it is a JSON object. */
  readonly json: JsonObject | null
}

export type JsonObject = Readonly<Record<string, unknown>>

export interface DecodedNode {
  /** A heading, such as `Kafka broker 1`. */
  readonly what: string
  readonly details: readonly DecodedField[]
}

export type DecodedField = readonly [name: string, value: string]

export type NodeDataDecoder = (node: NodeContent) => DecodedNode | null

/** Returns a field for each non-empty property in `names`, which maps property names to labels. */
export function decodedFieldsOf(object: JsonObject, names: Readonly<Record<string, string>>): DecodedField[] {
  return Object.entries(names).flatMap(([key, name]): DecodedField[] => {
    const value = object[key]
    if (value === undefined || value === null || value === '') return []
    return [[name, jsonValueText(value)]]
  })
}

/** Returns a field for each non-empty property, labelled with the property's name. */
export function allDecodedFieldsOf(object: JsonObject): DecodedField[] {
  return decodedFieldsOf(object, Object.fromEntries(Object.keys(object).map((key) => [key, key])))
}

/** Returns a field for a time in milliseconds since 1970, given as a number or a string. */
export function decodedTimeField(name: string, value: unknown): DecodedField[] {
  const ms = typeof value === 'object' ? 0 : Number(value)
  return !Number.isFinite(ms) || ms <= 0 ? [] : [[name, timeText(ms)]]
}

export function asJsonObject(value: unknown): JsonObject | null {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as JsonObject) : null
}

export function jsonValueText(value: unknown): string {
  if (Array.isArray(value)) return value.length === 0 ? 'none' : value.map(jsonValueText).join(', ')
  return typeof value === 'string' ? value : JSON.stringify(value)
}
