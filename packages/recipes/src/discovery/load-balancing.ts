import type { Random } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { type Rule, rules } from '../argument-rules.ts'
import type { ServiceInstance } from './service-instance.ts'

/** The information that a load balancer can use. */
export interface BalancingView {
  readonly random: Random
  /** How many calls to an instance this client has in progress. */
  callsOf(instance: ServiceInstance): number
}

/** Chooses one of the instances, which are sorted by id and never empty. Do not share a balancer between providers. */
export interface LoadBalancer {
  choose<P>(instances: readonly ServiceInstance<P>[], view: BalancingView): ServiceInstance<P> | undefined
}

export const balancerRule: Rule = rules.implementing('a load balancer such as balancers.roundRobin()', 'choose')

/** The built-in load balancers. */
export const balancers: {
  /** Chooses each instance in turn, in the order of their ids. */
  roundRobin(): LoadBalancer
  /** Chooses uniformly at random. */
  random(): LoadBalancer
  /** Chooses the instance with the fewest calls in progress from this client. Ties are broken at random. */
  leastLoaded(): LoadBalancer
  /** Keeps choosing the same instance while it is available. `next` chooses its replacement. */
  sticky(next?: LoadBalancer): LoadBalancer
} = {
  roundRobin: () => {
    let turn = -1
    return {
      choose: (instances) => {
        turn = (turn + 1) % instances.length
        return instances[turn]
      },
    }
  },
  random: () => ({ choose: (instances, view) => instances[view.random.below(instances.length)] }),
  leastLoaded: () => ({
    choose: (instances, view) => {
      const fewest = instances.reduce((least, instance) => Math.min(least, view.callsOf(instance)), Number.POSITIVE_INFINITY)
      const idle = instances.filter((instance) => view.callsOf(instance) === fewest)
      return idle[view.random.below(idle.length)]
    },
  }),
  sticky: (next = balancers.random()) => {
    checks.checkArguments('balancers.sticky', { next: balancerRule }, [next])
    let id: string | null = null
    /** Where that instance was in the previous list. */
    let index = -1
    return {
      choose: (instances, view) => {
        if (instances[index]?.id !== id) index = instances.findIndex((instance) => instance.id === id)
        const chosen = instances[index] ?? next.choose(instances, view)
        id = chosen?.id ?? null
        return chosen
      },
    }
  },
}
