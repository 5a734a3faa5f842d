// Asks the compiler for the exported types of a built checkout, and describes them as shapes.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  API,
  type Checker,
  type Signature as CompilerSignature,
  type Symbol as CompilerSymbol,
  type Project,
  SignatureKind,
  SymbolFlags,
  type Type,
} from 'typescript/unstable/sync'
import { ANY, CLASS, type Members, PARAMETER, type Shape, type Signature, type TypeSurface } from './shapes.ts'

/** Internal packages. Programs get their types through `@tskeeper/server`, so the record lists them there. */
const SERVER_PARTS = ['storage', 'history']

/** Public modules export these for the other packages of the same version. */
const INTERNAL_EXPORTS = ['internalChecks', 'rules', 'addressText', 'asError', 'messageOf', 'NO_BYTES', 'NO_VIEW']

/** `modules` has the declaration file of each module name. Only the modules in `publicNames` are described. */
export function readTypes(root: string, modules: ReadonlyMap<string, string>, publicNames: readonly string[]): TypeSurface {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-surface-'))
  const api = new API({ cwd: root })
  try {
    const paths = Object.fromEntries([...modules].map(([name, file]) => [name, [file]]))
    const compilerOptions = { paths, noEmit: true, composite: false, typeRoots: [join(root, 'node_modules/@types')] }
    const config = join(directory, 'tsconfig.json')
    const files = [...modules.values()].filter((file) => !file.includes('*'))
    writeFileSync(config, JSON.stringify({ extends: join(root, 'tsconfig.base.json'), compilerOptions, files }))
    const project = present(api.updateSnapshot({ openProjects: [config] }).getProjects()[0], config)
    const reader = new TypeReader(project)
    for (const name of publicNames) reader.readModule(name, present(modules.get(name), name))
    return { exports: reader.exports, definitions: reader.definitions }
  } finally {
    api.close()
    rmSync(directory, { recursive: true, force: true })
  }
}

function present<T>(value: T | undefined, name: string): T {
  if (value === undefined) throw new Error(`the compiler does not know ${name}`)
  return value
}

/** Types of Node, the language and the internal package are compared by name only. */
function isForeign(symbol: CompilerSymbol): boolean {
  const path = symbol.declarations[0]?.path
  return path !== undefined && !/\/packages\/(?!core\/)[^/]+\/dist\//.test(path)
}

class TypeReader implements TypeSurface {
  readonly exports = new Map<string, Shape>()
  readonly definitions = new Map<string, Shape>()
  private readonly project: Project
  private readonly checker: Checker
  /** By the id of the symbol. */
  private readonly names = new Map<number, string>()
  /** Ids of the anonymous types that are being described. */
  private readonly open = new Set<number>()

  constructor(project: Project) {
    this.project = project
    this.checker = project.checker
  }

  readModule(name: string, file: string): void {
    const { checker } = this
    const module = present(checker.getSymbolAtLocation(present(this.project.program.getSourceFile(file), file)), file)
    // A value that is exported with `export type` is no property of the module.
    const values = checker.getPropertiesOfType(present(checker.getTypeOfSymbol(module), file)).map((each) => each.name)
    for (const exported of checker.getExportsOfModule(module).toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      if (INTERNAL_EXPORTS.includes(exported.name)) continue
      const symbol = (exported.flags & SymbolFlags.Alias) === 0 ? exported : checker.getAliasedSymbol(exported)
      if (values.includes(exported.name)) {
        const shape = this.shapeOfSymbol(symbol)
        // A constant text, such as the version, may change.
        this.exports.set(`${name} ${exported.name}`, typeof shape === 'string' && shape.startsWith("'") ? 'string' : shape)
      }
      if ((symbol.flags & SymbolFlags.Type) !== 0) this.exports.set(`${name} type ${exported.name}`, this.nameOf(symbol))
    }
  }

  private shapeOfSymbol(symbol: CompilerSymbol): Shape {
    return this.shapeOf(present(this.checker.getTypeOfSymbol(symbol), symbol.name))
  }

  private shapeOf(type: Type): Shape {
    const alias = type.getAliasSymbol()
    if (alias !== undefined && !isForeign(alias)) return this.reference(this.nameOf(alias), type.getAliasTypeArguments())
    if (type.isTypeReference() && this.checker.isTupleType(type))
      return this.reference('tuple', this.checker.getTypeArguments(type))
    const symbol = type.isClassOrInterface() || type.isTypeReference() ? type.getSymbol() : undefined
    if (symbol === undefined) return this.structureOf(type)
    const count = type.isTypeReference() ? this.parameterCount(type.getTarget()) : 0
    return this.reference(this.nameOf(symbol), type.isTypeReference() ? this.checker.getTypeArguments(type).slice(0, count) : [])
  }

  private parameterCount(generic: Type): number {
    return generic.isClassOrInterface() ? generic.getTypeParameters().filter((each) => each.isThisType !== true).length : 0
  }

  private reference(name: string, typeArguments: readonly Type[]): Shape {
    const isBytes = name === 'Uint8Array' || name === 'Buffer' || name === 'DataView'
    return typeArguments.length === 0 || isBytes ? name : { name, of: typeArguments.map((each) => this.shapeOf(each)) }
  }

  /** The name of a declared type. Defines the type at its first use. */
  private nameOf(symbol: CompilerSymbol): string {
    if (isForeign(symbol)) return symbol.name
    let name = this.names.get(symbol.id)
    if (name !== undefined) return name
    const home = /.*\/packages\/([^/]+)/.exec(symbol.declarations[0]?.path ?? '')?.[1] ?? ''
    name = `${SERVER_PARTS.includes(home) ? 'server' : home}/${symbol.name}`
    while (this.definitions.has(name)) name += '~'
    this.names.set(symbol.id, name)
    this.definitions.set(name, ANY)
    const type = this.checker.getDeclaredTypeOfSymbol(symbol)
    const isClass = (symbol.flags & SymbolFlags.Class) !== 0
    const isOtherName =
      (type.getAliasSymbol() ?? (type.isClassOrInterface() || type.isTypeReference() ? type.getSymbol() : symbol))?.id !==
      symbol.id
    this.definitions.set(
      name,
      isClass
        ? { members: { [CLASS]: ANY, ...this.membersOf(type) } }
        : isOtherName
          ? this.shapeOf(type)
          : this.structureOf(type),
    )
    return name
  }

  private structureOf(type: Type): Shape {
    if (type.isUnionType()) return (type.getTypes() ?? []).map((each) => this.shapeOf(each))
    if (type.isStringLiteralType()) return `'${type.value}'`
    if (type.isLiteralType() || type.isIntrinsicType() || type.isTemplateLiteralType()) return this.checker.typeToString(type)
    if (type.isTypeParameter() && type.isThisType !== true && !this.open.has(type.id)) {
      this.open.add(type.id)
      const constraint = this.checker.getConstraintOfTypeParameter(type)
      const of = [constraint === undefined ? 'unknown' : this.shapeOf(constraint)]
      this.open.delete(type.id)
      return { name: PARAMETER, of }
    }
    // Types that are computed from type parameters.
    if (!(type.isObjectType() || type.isIntersectionType()) || this.open.has(type.id)) return ANY
    this.open.add(type.id)
    const members = this.membersOf(type)
    this.open.delete(type.id)
    return Object.keys(members).join() === '()' ? present(members['()'], 'the call') : { members }
  }

  private membersOf(type: Type): Members {
    const { checker } = this
    const members: Members = {}
    for (const [name, kind] of [
      ['()', SignatureKind.Call],
      ['new()', SignatureKind.Construct],
    ] as const) {
      const signatures = checker.getSignaturesOfType(type, kind).filter((each) => !this.isHidden(each.declaration))
      if (signatures.length > 0) members[name] = { calls: signatures.map((each) => this.signatureOf(each)) }
    }
    for (const { valueType } of checker.getIndexInfosOfType(type)) members['[key]'] = this.shapeOf(valueType)
    for (const property of checker.getPropertiesOfType(type)) {
      if (isForeign(property) || /^(prototype$|#|__#)/.test(property.name) || this.isHidden(property.declarations[0])) continue
      const name = property.name.replace(/^__@(\w+)@\d+$/, '[Symbol.$1]')
      members[(property.flags & SymbolFlags.Optional) === 0 ? name : `${name}?`] = this.shapeOfSymbol(property)
    }
    return members
  }

  private isHidden(declaration: CompilerSymbol['valueDeclaration']): boolean {
    return /^(private|protected) /.test(declaration?.resolve(this.project)?.getText() ?? '')
  }

  private signatureOf(signature: CompilerSignature): Signature {
    const parameters = signature.getParameters()
    const isOptional = (parameter: CompilerSymbol): boolean =>
      /^(\.\.\.|(\w+|\{[^}]*\})\?)/.test(parameter.valueDeclaration?.resolve(this.project)?.getText() ?? '')
    return {
      takes: parameters.map((parameter) => this.shapeOfSymbol(parameter)),
      needs: parameters.findLastIndex((parameter) => !isOptional(parameter)) + 1,
      gives: this.shapeOf(present(this.checker.getReturnTypeOfSignature(signature), 'a result')),
    }
  }
}
