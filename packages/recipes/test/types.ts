// Checked by the compiler in `npm run lint`, and never run. A type argument promises decoded values, so it must not compile without a
// codec.

import type { DataInput, ZooKeeper } from '@tskeeper/client'
import { expectTypeOf } from 'vitest'
import {
  AtomicValue,
  type Codec,
  Configuration,
  DelayQueue,
  FifoQueue,
  jsonCodec,
  PriorityQueue,
  type QueueArguments,
  type QueueOptions,
  type ReentrantLock,
  ServiceProvider,
  ServiceRegistry,
  type TakeSide,
  textCodec,
} from '../src/index.ts'

interface Mail {
  readonly to: string
}

declare const zk: ZooKeeper
declare const codec: Codec<Mail>
declare function send(queue: FifoQueue<Mail>): void
declare function drain<T>(queue: FifoQueue<T>): T

export function refused(): unknown {
  // @ts-expect-error: no codec
  const annotated: FifoQueue<Mail> = new FifoQueue(zk, '/a')
  // @ts-expect-error: no codec
  const limited: DelayQueue<Mail> = new DelayQueue(zk, '/a', { attemptsMax: 3 })
  // @ts-expect-error: no codec
  send(new FifoQueue(zk, '/a'))
  const plain = new FifoQueue(zk, '/a')
  // @ts-expect-error: no codec
  send(plain)
  class Mails extends FifoQueue<Mail> {}
  // @ts-expect-error: no codec
  const generic = <T>(): FifoQueue<T> => new FifoQueue<T>(zk, '/a')
  return [
    [annotated, limited, generic],
    // @ts-expect-error: no codec
    new FifoQueue<Mail>(zk, '/a'),
    // @ts-expect-error: no codec
    new PriorityQueue<Mail>(zk, '/a', { attemptsMax: 3 }),
    // @ts-expect-error: no codec
    new DelayQueue<Mail>(zk, '/a', { codec: undefined }),
    // @ts-expect-error: handlers get bytes, not text
    new FifoQueue<string>(zk, '/a'),
    // @ts-expect-error: bytes fit this type only by accident
    new FifoQueue<Partial<Mail> | object>(zk, '/a'),
    // @ts-expect-error: the codec is for another type
    new FifoQueue<Mail>(zk, '/a', { codec: textCodec }),
    // @ts-expect-error: no codec
    new Mails(zk, '/a'),
    // @ts-expect-error: no codec
    new Configuration<Mail>(zk, '/a'),
    // @ts-expect-error: no codec
    new AtomicValue<Mail>(zk, '/a', { initial: { to: '' } }),
    // @ts-expect-error: no check of the payload
    new ServiceProvider<Mail>(zk, '/a', {}),
    // @ts-expect-error: no check of the payload
    new ServiceRegistry(zk, '/a').provider<Mail>('mail', {}),
    // @ts-expect-error: no check
    jsonCodec<Mail>(),
  ]
}

export function accepted(): unknown {
  expectTypeOf(new FifoQueue(zk, '/a')).toEqualTypeOf<FifoQueue>()
  expectTypeOf(new PriorityQueue(zk, '/a', { attemptsMax: 3 })).toEqualTypeOf<PriorityQueue>()
  expectTypeOf(new DelayQueue(zk, '/a', { codec, attemptsMax: 3 })).toEqualTypeOf<DelayQueue<Mail>>()
  const options: QueueOptions<Mail> = { codec }
  expectTypeOf(new FifoQueue(zk, '/a', options)).toEqualTypeOf<FifoQueue<Mail>>()
  const annotated: FifoQueue<Mail> = new FifoQueue(zk, '/a', { codec })
  const side: TakeSide = new FifoQueue(zk, '/a')
  const producer: { put(job: string): Promise<unknown> } = new FifoQueue(zk, '/a')
  const plain = new FifoQueue(zk, '/a')
  const mixed: readonly FifoQueue<unknown>[] = [plain, annotated]
  const bytes: FifoQueue<Uint8Array> = plain
  const kinds = { FifoQueue, DelayQueue }
  const ofKind = (kind: keyof typeof kinds) => new kinds[kind](zk, '/a', { codec }).process((mail) => mail.to)
  const parsed = new FifoQueue(zk, '/a', { codec: jsonCodec((value) => Object(value)) }).process((job) => job.to)
  drain(new FifoQueue(zk, '/a'))
  interface Settings extends QueueOptions<Mail> {
    readonly label: string
  }
  interface GenericSettings<T> extends QueueOptions<T> {
    readonly label: string
  }
  const limits: QueueOptions<Mail> = { attemptsMax: 3 }
  expectTypeOf(new FifoQueue(zk, '/a', { ...limits, codec })).toEqualTypeOf<FifoQueue<Mail>>()
  const answering = new FifoQueue(zk, '/a', { codec, resultCodec: textCodec })
  expectTypeOf(answering).toEqualTypeOf<FifoQueue<Mail, string>>()
  expectTypeOf(answering.call({} as Mail)).toEqualTypeOf<Promise<string>>()
  expectTypeOf(new FifoQueue(zk, '/a', { resultCodec: codec }).call('a')).toEqualTypeOf<Promise<Mail>>()
  expectTypeOf(new FifoQueue(zk, '/a').call('a')).toEqualTypeOf<Promise<Uint8Array>>()
  void answering.process(async () => 'text')
  // @ts-expect-error The handler must return what the result's codec encodes.
  void answering.process(() => 17)
  class Plain extends FifoQueue {}
  class Mails extends FifoQueue<Mail> {
    constructor() {
      super(zk, '/mails', { codec })
    }
  }
  class Typed<T> extends PriorityQueue<T> {
    constructor(codec: Codec<T>) {
      super(zk, '/a', { codec, attemptsMax: 3 })
    }
  }
  class Inheriting<T> extends FifoQueue<T> {}
  return [
    [
      annotated,
      side,
      producer,
      mixed,
      bytes,
      ofKind,
      parsed,
      new Plain(zk, '/a'),
      new Mails(),
      new Typed(codec),
      new Inheriting(zk, '/a', { codec }),
      new Inheriting(zk, '/a'),
    ],
    [new FifoQueue<Uint8Array>(zk, '/a'), new FifoQueue<DataInput>(zk, '/a'), new FifoQueue<unknown>(zk, '/a')],
    (settings: Settings) => new FifoQueue(zk, '/a', settings),
    <T>(settings: GenericSettings<T>) => new FifoQueue<T>(zk, '/a', settings),
    <T>(given?: QueueOptions<T>): FifoQueue<T> => new FifoQueue(zk, '/a', given),
    <T>(given?: QueueOptions<T>) => new DelayQueue(zk, '/a', given),
    (given?: QueueOptions) => new FifoQueue(zk, '/a', given),
    <T>(codec: Codec<T>): FifoQueue<T> => new FifoQueue(zk, '/a', { codec }),
    <T>(codec: Codec<T>) => new DelayQueue<T>(zk, '/a', { codec }),
    <T>(given: QueueOptions<T>): FifoQueue<T> => new FifoQueue(zk, '/a', given),
    <T>(given: QueueOptions<T>): FifoQueue<T> => new FifoQueue(zk, '/a', { ...given, attemptsMax: given.attemptsMax ?? 3 }),
    <T>(...rest: QueueArguments<T>) => new FifoQueue<T>(zk, '/a', ...rest),
  ]
}

export class Owner {
  lockedBy<Any, Some extends object>(
    lock: ReentrantLock,
    any: Any,
    some: Some,
    context: { signal: AbortSignal },
  ): [Any, Some, ...unknown[]] {
    return [any, some, lock.withLock(this, () => 1), lock.acquire(any), lock.tryAcquire(some), lock.acquire(context, context)]
  }
}
