import { PassThrough } from 'node:stream'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { InteractiveTerminal } from '../../src/shell/terminal.ts'
import { Screen } from './screen.ts'

// Readline disables line editing on dumb terminals.
beforeEach(() => vi.stubEnv('TERM', 'xterm'))
afterEach(() => vi.unstubAllEnvs())

/** Simulates a user at a terminal: keystrokes and the screen. */
class Person {
  prompt = '[zk: h(CONNECTED) 0] '
  interrupts = 0
  readonly terminal: InteractiveTerminal
  readonly #input = new PassThrough()
  readonly #screen: Screen

  constructor(columns = 40) {
    this.#screen = new Screen(columns)
    const output = Object.assign(new PassThrough(), { columns, rows: 24, isTTY: true })
    output.on('data', (bytes: Buffer) => this.#screen.write(bytes.toString('utf8')))
    this.terminal = new InteractiveTerminal(
      {
        environment: new FakeEnvironment(),
        prompt: () => this.prompt,
        complete: async (line) => (line === 'ge' ? [['get'], 'ge'] : [[], line]),
        onInterrupt: () => this.interrupts++,
      },
      { input: this.#input, output, isErrorHere: true },
    )
  }

  async types(text: string): Promise<void> {
    this.#input.write(text)
    await settle()
  }

  async sees(): Promise<string> {
    await settle()
    return this.#screen.text
  }
}

/** Waits for the streams and the editor to process pending input. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve))
}

test('the prompt precedes the typed line, which is delivered on Enter', async () => {
  const person = new Person()
  const line = person.terminal.nextLine()
  await person.types('ls /')
  expect(await person.sees()).toBe('[zk: h(CONNECTED) 0] ls /')
  await person.types('\r')
  expect(await line).toBe('ls /')
  person.terminal.close()
})

test('an event is printed above the line being typed, which stays intact', async () => {
  const person = new Person()
  const line = person.terminal.nextLine()
  await person.types('create /a')
  person.terminal.out('\nWATCHER::\n\nWatchedEvent x\n')
  expect(await person.sees()).toBe('\nWATCHER::\n\nWatchedEvent x\n[zk: h(CONNECTED) 0] create /a')
  await person.types('b\r')
  expect(await line).toBe('create /ab')
  person.terminal.close()
})

test('a wrapped line with the cursor in its middle also stays intact when an event is printed', async () => {
  const person = new Person()
  const line = person.terminal.nextLine()
  await person.types('create /a-rather-long-name some-data-behind-it')
  await person.types('\u001b[D\u001b[D')
  person.terminal.out('event one\n')
  person.terminal.error('event two\n')
  expect(await person.sees()).toBe(
    ['event one', 'event two', '[zk: h(CONNECTED) 0] create /a-rather-lo', 'ng-name some-data-behind-it'].join('\n'),
  )
  await person.types('!')
  await person.types('\r')
  expect(await line).toBe('create /a-rather-long-name some-data-behind-!it')
  person.terminal.close()
})

test("text typed while a command runs is kept, and the command's output does not garble it", async () => {
  const person = new Person()
  const first = person.terminal.nextLine()
  await person.types('ls /\r')
  await first
  await person.types('get')
  person.terminal.out('[zookeeper]\n')
  expect(await person.sees()).toBe('[zk: h(CONNECTED) 0] ls /\n[zookeeper]\nget')
  person.prompt = '[zk: h(CONNECTED) 1] '
  const second = person.terminal.nextLine()
  expect(await person.sees()).toBe('[zk: h(CONNECTED) 0] ls /\n[zookeeper]\n[zk: h(CONNECTED) 1] get')
  await person.types(' /\r')
  expect(await second).toBe('get /')
  person.terminal.close()
})

test('pasted lines are delivered one at a time', async () => {
  const person = new Person()
  const first = person.terminal.nextLine()
  await person.types('ls /\rget /a\r')
  expect(await first).toBe('ls /')
  expect(await person.terminal.nextLine()).toBe('get /a')
  person.terminal.close()
})

test('a displayed prompt updates when the session state changes', async () => {
  const person = new Person()
  void person.terminal.nextLine()
  await person.types('ls')
  person.prompt = '[zk: h(CLOSED) 0] '
  person.terminal.refreshPrompt()
  expect(await person.sees()).toBe('[zk: h(CLOSED) 0] ls')
  person.terminal.close()
})

test('the up arrow recalls the previous line', async () => {
  const person = new Person()
  const first = person.terminal.nextLine()
  await person.types('ls /\r')
  await first
  const second = person.terminal.nextLine()
  await person.types('\u001b[A\r')
  expect(await second).toBe('ls /')
  person.terminal.close()
})

test('Tab completes the current word', async () => {
  const person = new Person()
  const line = person.terminal.nextLine()
  await person.types('ge')
  await person.types('\t')
  await person.types('\r')
  expect(await line).toBe('get')
  person.terminal.close()
})

test('Ctrl-C cancels a running command or clears the typed line, and twice on an empty line exits', async () => {
  const person = new Person(80)
  const first = person.terminal.nextLine()
  await person.types('sync /\r')
  await first
  await person.types('\u0003')
  expect(person.interrupts).toBe(1)

  const second = person.terminal.nextLine()
  await person.types('delete /important')
  await person.types('\u0003')
  await person.types('\u0003')
  expect(await person.sees()).toContain('To exit, press Ctrl-C again or Ctrl-D, or type quit\n[zk: h(CONNECTED) 0]')
  await person.types('\u0003')
  expect(await second).toBeNull()
  expect(person.interrupts).toBe(1)
})

test('Ctrl-D ends the input', async () => {
  const person = new Person()
  const line = person.terminal.nextLine()
  await person.types('\u0004')
  expect(await line).toBeNull()
  person.terminal.out('bye\n')
  expect(await person.sees()).toBe('[zk: h(CONNECTED) 0]\nbye')
})

test('escape sequences in data reach the screen as text', async () => {
  const person = new Person()
  person.terminal.out('one\n\u001b[1A\u009b\u202etwo\rthree\n')
  expect(await person.sees()).toContain('one\n\\u001b[1A\\u009b\\u202etwo\\u000dthree')
  person.terminal.close()
})

test('a lost terminal ends the input, and not the process', async () => {
  const lost = new Error('EIO')
  const output = new PassThrough()
  const input = Object.assign(new PassThrough(), { setRawMode: (isRaw: boolean): boolean => isRaw || input.emit('error', lost) })
  const terminal = new InteractiveTerminal(
    {
      environment: new FakeEnvironment(),
      prompt: () => '> ',
      complete: async (line) => [[], line],
      onInterrupt: () => undefined,
    },
    { input, output, isErrorHere: true },
  )
  output.emit('error', lost)
  input.emit('error', lost)
  terminal.out('a result\n')
  expect([await terminal.nextLine(), terminal.isLost]).toEqual([null, true])
})
