/** An empty array that all modules of a thread share. Never transfer its buffer to another thread. */
export const NO_BYTES: Uint8Array = new Uint8Array(0)
export const NO_VIEW: DataView = /* @__PURE__ */ new DataView(new ArrayBuffer(0))
