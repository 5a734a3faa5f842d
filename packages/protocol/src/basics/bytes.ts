/** Shared by all modules of a thread, so its buffer must never be transferred to another one. */
export const NO_BYTES: Uint8Array = new Uint8Array(0)
export const NO_VIEW: DataView = /* @__PURE__ */ new DataView(new ArrayBuffer(0))
