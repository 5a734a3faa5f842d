// The functions of libkrb5 for which GSSAPI has no equivalent. The GSSAPI library links libkrb5, so its handle finds them.

import type { KerberosDefaults, KeytabEntry, ServiceKey } from '../helper-protocol.ts'
import { kerberosErrorOf } from './error-hints.ts'
import {
  callInThreadPool,
  type NativeFunction,
  type NativeLibrary,
  type NativePointer,
  type OutParameter,
} from './native-library.ts'

const KRB5_KT_END = -1765328202
const KEYTAB_NAME_BYTES_MAX = 4096
/** The name of a temporary keytab in memory. One name is enough, because `withKeysOf` is synchronous. */
const COPIED_KEYS = 'MEMORY:copied-keys'

const PROTOTYPES = {
  initContext: 'int32_t krb5_init_context(_Out_ void **context)',
  freeContext: 'void krb5_free_context(void *context)',
  errorMessage: 'void *krb5_get_error_message(void *context, int32_t code)',
  freeErrorMessage: 'void krb5_free_error_message(void *context, void *message)',
  defaultRealm: 'int32_t krb5_get_default_realm(void *context, _Out_ void **realm)',
  freeDefaultRealm: 'void krb5_free_default_realm(void *context, void *realm)',
  hostRealm: 'int32_t krb5_get_host_realm(void *context, const char *host, _Out_ void **realms)',
  freeHostRealm: 'int32_t krb5_free_host_realm(void *context, void *realms)',
  defaultKeytab: 'int32_t krb5_kt_default_name(void *context, _Out_ uint8_t *name, int size)',
  resolveKeytab: 'int32_t krb5_kt_resolve(void *context, const char *name, _Out_ void **keytab)',
  closeKeytab: 'int32_t krb5_kt_close(void *context, void *keytab)',
  startEntries: 'int32_t krb5_kt_start_seq_get(void *context, void *keytab, _Out_ void **cursor)',
  nextEntry: 'int32_t krb5_kt_next_entry(void *context, void *keytab, _Out_ krb5_keytab_entry *entry, _Inout_ void **cursor)',
  endEntries: 'int32_t krb5_kt_end_seq_get(void *context, void *keytab, _Inout_ void **cursor)',
  addEntry: 'int32_t krb5_kt_add_entry(void *context, void *keytab, krb5_keytab_entry *entry)',
  freeEntry: 'int32_t krb5_free_keytab_entry_contents(void *context, krb5_keytab_entry *entry)',
  unparseName: 'int32_t krb5_unparse_name(void *context, void *principal, _Out_ void **name)',
  freeName: 'void krb5_free_unparsed_name(void *context, void *name)',
  resolveCache: 'int32_t krb5_cc_resolve(void *context, const char *name, _Out_ void **cache)',
  destroyCache: 'int32_t krb5_cc_destroy(void *context, void *cache)',
}

interface NativeEntry {
  principal: NativePointer
  vno: number
  key: { enctype: number }
}

export class Krb5 {
  private readonly library: NativeLibrary
  private readonly native: Record<keyof typeof PROTOTYPES, NativeFunction>

  constructor(library: NativeLibrary) {
    this.library = library
    library.struct('krb5_keyblock', { magic: 'int32_t', enctype: 'int32_t', length: 'unsigned int', contents: 'void *' })
    library.struct('krb5_keytab_entry', {
      magic: 'int32_t',
      principal: 'void *',
      timestamp: 'int32_t',
      vno: 'unsigned int',
      key: 'krb5_keyblock',
    })
    this.native = library.functions(PROTOTYPES)
  }

  defaults(): KerberosDefaults {
    return this.withContext((context) => {
      const found: OutParameter<NativePointer> = [null]
      const realm = this.native.defaultRealm(context, found) === 0 ? this.library.text(found[0]) : null
      this.native.freeDefaultRealm(context, found[0])
      const name = Buffer.alloc(KEYTAB_NAME_BYTES_MAX)
      this.check(context, 'find the default keytab', this.native.defaultKeytab(context, name, name.length))
      return { realm, keytab: name.toString('utf8', 0, name.indexOf(0)) }
    })
  }

  keytabEntries(name: string = this.defaults().keytab): KeytabEntry[] {
    const entries: KeytabEntry[] = []
    this.withContext((context) =>
      this.visitEntries(context, name, (principal, { vno, key }) => {
        entries.push({ principal, version: vno, encryptionType: key.enctype })
      }),
    )
    return entries
  }

  /** Calls `use` with the name of a keytab in memory that has only this principal's keys. Closing that keytab destroys it. */
  withKeysOf<Result>({ principal, keytab = this.defaults().keytab }: ServiceKey, use: (keytab: string) => Result): Result {
    const { native } = this
    const action = `copy the keys of ${principal}`
    return this.withContext((context) => {
      const wanted = principal.includes('@') ? principal : `${principal}@${this.defaults().realm}`
      const copy: OutParameter<NativePointer> = [null]
      this.check(context, action, native.resolveKeytab(context, COPIED_KEYS, copy))
      try {
        this.visitEntries(context, keytab, (owner, entry) => {
          if (owner === wanted) this.check(context, action, native.addEntry(context, copy[0], entry))
        })
        return use(COPIED_KEYS)
      } finally {
        native.closeKeytab(context, copy[0])
      }
    })
  }

  private visitEntries(context: NativePointer, name: string, visit: (principal: string, entry: NativeEntry) => void): void {
    const { native } = this
    const action = `read the keytab ${name}`
    const keytab: OutParameter<NativePointer> = [null]
    const cursor: OutParameter<NativePointer> = [null]
    this.check(context, action, native.resolveKeytab(context, name, keytab))
    try {
      this.check(context, action, native.startEntries(context, keytab[0], cursor))
      for (;;) {
        const entry = {} as NativeEntry
        const code = native.nextEntry(context, keytab[0], entry, cursor)
        if (code === KRB5_KT_END) return
        this.check(context, action, code)
        const principal: OutParameter<NativePointer> = [null]
        try {
          if (native.unparseName(context, entry.principal, principal) === 0) visit(this.library.text(principal[0]), entry)
        } finally {
          native.freeName(context, principal[0])
          native.freeEntry(context, entry)
        }
      }
    } finally {
      if (cursor[0] !== null) native.endEntries(context, keytab[0], cursor)
      native.closeKeytab(context, keytab[0])
    }
  }

  /** The realm that `[domain_realm]` or DNS gives a host, or else the default realm, as in Java. Null if there is neither. */
  async realmOfHost(host: string): Promise<string | null> {
    const context = this.newContext()
    try {
      const found: OutParameter<NativePointer> = [null]
      if ((await callInThreadPool(this.native.hostRealm, context, host, found)) === 0) {
        const first = this.library.read(found[0], 'const char *') as string | null
        this.native.freeHostRealm(context, found[0])
        if (first !== null && first !== '') return first
      }
      if ((await callInThreadPool(this.native.defaultRealm, context, found)) !== 0) return null
      const realm = this.library.text(found[0])
      this.native.freeDefaultRealm(context, found[0])
      return realm
    } finally {
      this.native.freeContext(context)
    }
  }

  destroyCache(name: string): void {
    this.withContext((context) => {
      const cache: OutParameter<NativePointer> = [null]
      if (this.native.resolveCache(context, name, cache) === 0) this.native.destroyCache(context, cache[0])
    })
  }

  /** Creates a libkrb5 context, which reads the current `krb5.conf`. */
  private newContext(): NativePointer {
    const context: OutParameter<NativePointer> = [null]
    this.check(null, `read ${process.env['KRB5_CONFIG'] ?? 'krb5.conf'}`, this.native.initContext(context))
    return context[0]
  }

  private withContext<Result>(use: (context: NativePointer) => Result): Result {
    const context = this.newContext()
    try {
      return use(context)
    } finally {
      this.native.freeContext(context)
    }
  }

  private check(context: NativePointer, action: string, code: number): void {
    if (code === 0) return
    const message = this.native.errorMessage(context, code) as unknown as NativePointer
    const cause = this.library.text(message)
    this.native.freeErrorMessage(context, message)
    throw kerberosErrorOf('acceptor', action, code, cause)
  }
}
