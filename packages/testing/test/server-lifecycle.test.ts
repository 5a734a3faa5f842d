import { expect, test } from 'vitest'
import { ServerLifecycle } from '../src/server-lifecycle.ts'

function turns(count: number): Promise<void> {
  return new Promise((resolve) => {
    const next = (left: number): void => {
      if (left === 0) resolve()
      else setImmediate(() => next(left - 1))
    }
    next(count)
  })
}

test('events during a pause arrive after it, in order and before later events', async () => {
  const life = new ServerLifecycle()
  const told: string[] = []
  life.pause()
  for (const name of ['a', 'b', 'c']) life.dispatch(() => told.push(name))
  await turns(3)
  expect(told).toEqual([])
  life.resume()
  life.dispatch(() => told.push('d'))
  await turns(6)
  expect(told).toEqual(['a', 'b', 'c', 'd'])
  life.dispatch(() => told.push('e'))
  expect(told).toEqual(['a', 'b', 'c', 'd', 'e'])
})

test('a second pause during the delivery of queued events delays the remaining ones', async () => {
  const life = new ServerLifecycle()
  const told: string[] = []
  life.pause()
  life.dispatch(() => {
    told.push('a')
    life.pause()
  })
  life.dispatch(() => told.push('b'))
  life.resume()
  await turns(5)
  expect(told).toEqual(['a'])
  life.resume()
  await turns(5)
  expect(told).toEqual(['a', 'b'])
})

test('a dead server gets no events and loses its resources', async () => {
  const life = new ServerLifecycle()
  const told: string[] = []
  life.addResource({ held: (isHeld) => told.push(`held ${isHeld}`), lost: () => told.push('lost') })
  life.pause()
  life.dispatch(() => told.push('waiting'))
  life.end()
  life.dispatch(() => told.push('later'))
  life.resume()
  await turns(3)
  expect(told).toEqual(['held true', 'lost'])
  expect(() => life.checkAlive()).toThrow('killed')
})

test('a resource of a dead server is released at once', () => {
  const life = new ServerLifecycle()
  life.end()
  let isLost = false
  life.addResource({
    held: () => {},
    lost: () => {
      isLost = true
    },
  })
  expect(isLost).toBe(true)
})
