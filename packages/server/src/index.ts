// The API for embedding a server in a program.

export { type LogFields, type Logger, silentLogger } from '@tskeeper/protocol/basics'
export type { Disk, DiskFile, FileLock, LockAttempt, LockRefusal } from '@tskeeper/storage/disk/disk'
export { StartupError } from '@tskeeper/storage/disk/startup-error'
export { configFromProperties, loadConfig } from './config/load-config.ts'
export type { ServerConfig } from './config/server-config.ts'
export type {
  ConnectionAttempt,
  ConnectionHandler,
  ConnectOptions,
  FanOut,
  Listener,
  ListenOptions,
  Network,
  NetworkConnection,
} from './runtime/network.ts'
export { nodeRuntime } from './runtime/node/node-runtime.ts'
export type { MemoryMeter, MemoryReading } from './runtime/process-memory.ts'
export type { Clock, Random, Runtime, StartOptions, TimerHandle, Timers } from './runtime/runtime.ts'
export type { Thread, ThreadLauncher } from './runtime/threads.ts'
export { startServer } from './server.ts'
export type { RunningServer, StartServer } from './serving/running-server.ts'
export type { ServerMode } from './status/server-view.ts'
export type { ExporterAnswer, ExporterData, Trace } from './telemetry/tracing/trace.ts'
