// Calls GSSAPI (RFC 2744), with MIT's extension for credential stores. Each method releases everything that it acquires.

import { isUtf8 } from 'node:buffer'
import type { EstablishedGssContext, ServiceKey } from '../helper-protocol.ts'
import { KerberosError } from '../kerberos-error.ts'
import { type GssapiRole, kerberosErrorOf } from './error-hints.ts'
import {
  callInThreadPool,
  type NativeFunction,
  type NativeLibrary,
  type NativePointer,
  type OutParameter,
} from './native-library.ts'

const GSS_S_COMPLETE = 0
const GSS_S_CREDENTIALS_EXPIRED = 11 << 16
const GSS_C_INITIATE = 1
const GSS_C_ACCEPT = 2
const GSS_C_GSS_CODE = 1
const GSS_C_MECH_CODE = 2
const GSS_C_INTEG_FLAG = 32
const GSS_C_ANON_FLAG = 64
const KRB5KRB_AP_ERR_TKT_EXPIRED = -1765328352

/** The first parameter of each function is the minor status. It is declared as signed, like the error codes of libkrb5. */
const PROTOTYPES = {
  importName: 'uint32_t gss_import_name(_Out_ int32_t *, gss_buffer *text, void *type, _Out_ void **name)',
  displayName: 'uint32_t gss_display_name(_Out_ int32_t *, void *name, _Out_ gss_buffer *text, void *type)',
  releaseName: 'uint32_t gss_release_name(_Out_ int32_t *, _Inout_ void **name)',
  acquireCredential: `uint32_t gss_acquire_cred_from(_Out_ int32_t *, void *name, uint32_t seconds, void *mechanisms, int usage,
    gss_key_value_set *store, _Out_ void **credential, void *actualMechanisms, void *actualSeconds)`,
  inquireCredential: `uint32_t gss_inquire_cred(_Out_ int32_t *, void *credential, _Out_ void **name, void *seconds, void *usage,
    void *mechanisms)`,
  releaseCredential: 'uint32_t gss_release_cred(_Out_ int32_t *, _Inout_ void **credential)',
  initContext: `uint32_t gss_init_sec_context(_Out_ int32_t *, void *credential, _Inout_ void **context, void *target,
    void *mechanism, uint32_t flags, uint32_t seconds, void *bindings, void *input, void *actualMechanism,
    _Out_ gss_buffer *output, void *actualFlags, _Out_ uint32_t *actualSeconds)`,
  acceptContext: `uint32_t gss_accept_sec_context(_Out_ int32_t *, _Inout_ void **context, void *credential, gss_buffer *input,
    void *bindings, _Out_ void **client, void *mechanism, _Out_ gss_buffer *output, _Out_ uint32_t *flags, void *seconds,
    void *delegated)`,
  exportContext: 'uint32_t gss_export_sec_context(_Out_ int32_t *, _Inout_ void **context, _Out_ gss_buffer *output)',
  importContext: 'uint32_t gss_import_sec_context(_Out_ int32_t *, gss_buffer *input, _Out_ void **context)',
  deleteContext: 'uint32_t gss_delete_sec_context(_Out_ int32_t *, _Inout_ void **context, void *output)',
  wrap: `uint32_t gss_wrap(_Out_ int32_t *, void *context, int encrypts, uint32_t quality, gss_buffer *input, void *isEncrypted,
    _Out_ gss_buffer *output)`,
  unwrap: `uint32_t gss_unwrap(_Out_ int32_t *, void *context, gss_buffer *input, _Out_ gss_buffer *output, void *isEncrypted,
    void *quality)`,
  displayStatus: `uint32_t gss_display_status(_Out_ int32_t *, uint32_t status, int type, void *mechanism,
    _Inout_ uint32_t *position, _Out_ gss_buffer *text)`,
  releaseBuffer: 'uint32_t gss_release_buffer(_Out_ int32_t *, gss_buffer *buffer)',
}

interface OutputBuffer {
  length: number
  value: NativePointer
}

/** Where a credential comes from, with MIT's keys: `keytab`, `client_keytab` and `ccache`. */
export type CredentialStore = Readonly<Record<string, string | undefined>>

export interface InitiatedGssContext extends EstablishedGssContext {
  /** The service's principal, with its realm. */
  readonly service: string
  /** The remaining life of the ticket. */
  readonly seconds: number
}

export class Gssapi {
  private readonly library: NativeLibrary
  private readonly native: Record<keyof typeof PROTOTYPES, NativeFunction>
  private readonly mechanism: NativePointer
  /** The allowed GSSAPI mechanisms: only Kerberos, so that a client cannot choose another installed one, such as NTLM. */
  private readonly mechanisms: NativePointer
  private readonly principalType: NativePointer

  constructor(library: NativeLibrary) {
    this.library = library
    library.struct('gss_buffer', { length: 'size_t', value: 'void *' })
    library.struct('gss_key_value', { key: 'const char *', value: 'const char *' })
    library.struct('gss_key_value_set', { count: 'uint32_t', elements: 'gss_key_value *' })
    this.native = library.functions(PROTOTYPES)
    this.mechanism = library.constant('gss_mech_krb5')
    this.mechanisms = library.constant('gss_mech_set_krb5')
    this.principalType = library.constant('GSS_KRB5_NT_PRINCIPAL_NAME')
  }

  /** With `anyKeyOf`, the library tries every key of that keytab, instead of the one with the ticket's version number. */
  accept(
    { principal, keytab }: ServiceKey,
    ticket: Uint8Array,
    offer: Uint8Array,
    anyKeyOf?: string,
  ): EstablishedGssContext & { offer: Uint8Array } {
    const { native } = this
    const held = new NativeResources(native)
    try {
      const call = this.caller('acceptor', `accept a ticket for ${principal} with ${keytab ?? 'the default keytab'}`)
      const name = held.name()
      const credential = held.credential()
      const context = held.context()
      const client = held.name()
      const output = held.buffer()
      const flags: OutParameter<number> = [0]
      if (anyKeyOf === undefined) call(native.importName, input(Buffer.from(principal)), this.principalType, name)
      const store = storeOf({ keytab: anyKeyOf ?? keytab })
      call(native.acquireCredential, name[0], 0, this.mechanisms, GSS_C_ACCEPT, store, credential, null, null)
      call(native.acceptContext, context, credential[0], input(ticket), null, client, null, output, flags, null, null)
      if ((flags[0] & GSS_C_ANON_FLAG) !== 0) throw new KerberosError('the ticket is anonymous')
      const wrapped = held.buffer()
      const exported = held.buffer()
      const text = held.buffer()
      call(native.displayName, client[0], text, null)
      call(native.wrap, context[0], 0, 0, input(offer), null, wrapped)
      call(native.exportContext, context, exported)
      return {
        principal: this.principalOf(text),
        token: this.bytesOf(output),
        offer: this.bytesOf(wrapped),
        context: this.bytesOf(exported),
      }
    } finally {
      held.release()
    }
  }

  /** Contacts the KDC unless the store has a valid ticket for the service. `serviceOf` gets the client's full principal. */
  async initiate(
    principal: string | undefined,
    store: CredentialStore,
    serviceOf: (client: string) => string,
  ): Promise<InitiatedGssContext> {
    const { native } = this
    const held = new NativeResources(native)
    try {
      const source = store['client_keytab'] ?? store['ccache'] ?? 'the default ticket cache'
      // Only tickets from a keytab are kept in memory caches.
      const role = store['ccache']?.startsWith('MEMORY:') ? 'keytabInitiator' : 'cacheInitiator'
      let action = `log in${principal === undefined ? '' : ` as ${principal}`} from ${source}`
      const call = (run: NativeFunction, ...parameters: unknown[]): void => this.caller(role, action)(run, ...parameters)
      const callInPool = async (run: NativeFunction, ...parameters: unknown[]): Promise<void> => {
        const minor: OutParameter<number> = [0]
        this.check(role, action, await callInThreadPool(run, minor, ...parameters), minor)
      }
      const name = held.name()
      const credential = held.credential()
      const context = held.context()
      const client = held.name()
      const target = held.name()
      const output = held.buffer()
      const exported = held.buffer()
      const text = held.buffer()
      if (principal !== undefined) call(native.importName, input(Buffer.from(principal)), this.principalType, name)
      await callInPool(
        native.acquireCredential,
        name[0],
        0,
        this.mechanisms,
        GSS_C_INITIATE,
        storeOf(store),
        credential,
        null,
        null,
      )
      await callInPool(native.inquireCredential, credential[0], client, null, null, null)
      call(native.displayName, client[0], text, null)
      const own = this.principalOf(text)
      const service = serviceOf(own)
      action = `get a ticket for ${service} as ${own}`
      call(native.importName, input(Buffer.from(service)), this.principalType, target)
      const seconds: OutParameter<number> = [0]
      const request = [credential[0], context, target[0], this.mechanism, GSS_C_INTEG_FLAG, 0, null, null]
      await callInPool(native.initContext, ...request, null, output, null, seconds)
      call(native.exportContext, context, exported)
      return { principal: own, service, seconds: seconds[0], token: this.bytesOf(output), context: this.bytesOf(exported) }
    } finally {
      held.release()
    }
  }

  wrap(exported: Uint8Array, message: Uint8Array): Uint8Array {
    return this.withContext(exported, 'sign a message', (call, context, output) =>
      call(this.native.wrap, context, 0, 0, input(message), null, output),
    )
  }

  unwrap(exported: Uint8Array, token: Uint8Array): Uint8Array {
    return this.withContext(exported, "verify the other side's message", (call, context, output) =>
      call(this.native.unwrap, context, input(token), output, null, null),
    )
  }

  private withContext(
    exported: Uint8Array,
    action: string,
    use: (call: Call, context: NativePointer, output: OutputBuffer) => void,
  ): Uint8Array {
    const held = new NativeResources(this.native)
    try {
      const call = this.caller('acceptor', action)
      const context = held.context()
      const output = held.buffer()
      call(this.native.importContext, input(exported), context)
      use(call, context[0], output)
      return this.bytesOf(output)
    } finally {
      held.release()
    }
  }

  /** Returns a function that calls the library, and throws "cannot ACTION" unless the call is complete. */
  private caller(role: GssapiRole, action: string): Call {
    return (run, ...parameters) => {
      const minor: OutParameter<number> = [0]
      this.check(role, action, run(minor, ...parameters), minor)
    }
  }

  private check(role: GssapiRole, action: string, major: number, [minor]: OutParameter<number>): void {
    if (major === GSS_S_COMPLETE) return
    // The library replaces a minor status of 0 by a number of its own, whose text is "Success".
    const detail = minor === 0 ? '' : this.statusText(minor >>> 0, GSS_C_MECH_CODE)
    const cause = /^(?:Success|Unknown (?:code|error).*|)$/.test(detail) ? this.statusText(major, GSS_C_GSS_CODE) : detail
    throw kerberosErrorOf(role, action, major === GSS_S_CREDENTIALS_EXPIRED ? KRB5KRB_AP_ERR_TKT_EXPIRED : minor, cause)
  }

  private statusText(status: number, type: number): string {
    const buffer: OutputBuffer = { length: 0, value: null }
    this.native.displayStatus([0], status, type, null, [0], buffer)
    const text = new TextDecoder().decode(this.bytesOf(buffer))
    this.native.releaseBuffer([0], buffer)
    return text
  }

  /** Refuses invalid UTF-8, because replacement characters could give two principals the same name. */
  private principalOf(buffer: OutputBuffer): string {
    const bytes = this.bytesOf(buffer)
    if (!isUtf8(bytes)) throw new KerberosError("the client's principal is not valid UTF-8")
    return Buffer.from(bytes).toString()
  }

  private bytesOf({ value, length }: OutputBuffer): Uint8Array {
    return this.library.bytes(value, length)
  }
}

type Call = (run: NativeFunction, ...parameters: unknown[]) => void

/** Output parameters, whose contents are released together. The library ignores those that were never filled. */
class NativeResources {
  private readonly native: Record<keyof typeof PROTOTYPES, NativeFunction>
  private readonly releases: Array<() => void> = []

  constructor(native: Record<keyof typeof PROTOTYPES, NativeFunction>) {
    this.native = native
  }

  name(): OutParameter<NativePointer> {
    return this.handle(this.native.releaseName)
  }

  credential(): OutParameter<NativePointer> {
    return this.handle(this.native.releaseCredential)
  }

  context(): OutParameter<NativePointer> {
    return this.handle(this.native.deleteContext, null)
  }

  buffer(): OutputBuffer {
    const buffer: OutputBuffer = { length: 0, value: null }
    this.releases.push(() => this.native.releaseBuffer([0], buffer))
    return buffer
  }

  release(): void {
    for (const release of this.releases.toReversed()) release()
  }

  private handle(release: NativeFunction, ...parameters: unknown[]): OutParameter<NativePointer> {
    const handle: OutParameter<NativePointer> = [null]
    this.releases.push(() => release([0], handle, ...parameters))
    return handle
  }
}

function input(bytes: Uint8Array): { length: number; value: Uint8Array } {
  return { length: bytes.length, value: bytes }
}

/** Builds the native credential store. An empty store becomes null (the defaults), because the library would refuse it. */
function storeOf(store: CredentialStore): object | null {
  const elements = Object.entries(store).flatMap(([key, value]) => (value === undefined ? [] : [{ key, value }]))
  return elements.length === 0 ? null : { count: elements.length, elements }
}
