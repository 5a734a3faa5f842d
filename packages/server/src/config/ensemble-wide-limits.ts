import type { ServerConfig } from './server-config.ts'

/** The settings that should be equal on all members, with the names and units of `zoo.cfg`. */
export function sharedLimits(config: ServerConfig): Readonly<Record<string, number | boolean>> {
  return {
    tickTime: config.tickTimeMs,
    initLimit: config.initLimit,
    syncLimit: config.syncLimit,
    minSessionTimeout: config.minSessionTimeoutMs,
    maxSessionTimeout: config.maxSessionTimeoutMs,
    'jute.maxbuffer': config.juteMaxBuffer,
    reconfigEnabled: config.reconfigEnabled,
    localSessionsEnabled: config.quorum.areLocalSessionsEnabled,
  }
}
