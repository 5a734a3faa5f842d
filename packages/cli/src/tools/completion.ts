// `tskeeper completion`: prints a script for bash or zsh. The words come from the commands' own help, so they cannot go stale.

import { CommandError } from '../command/command-error.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'

const SYNTAX = {
  command: 'tskeeper completion',
  operands: 'bash|zsh',
  description:
    'Prints a script that completes commands and options.\n' +
    'Put source <(tskeeper completion bash) into ~/.bashrc, or source <(tskeeper completion zsh) after compinit into ~/.zshrc.',
  options: {},
} as const

export interface CommandCompletionInfo {
  readonly name: string
  /** Text that names the command's options. */
  readonly help: string
  readonly subcommands: readonly string[]
}

export async function runCompletion(
  args: readonly string[],
  environment: Environment,
  listCommands: () => Promise<readonly CommandCompletionInfo[]>,
): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const shell = given.positionals.join(' ')
  if (shell !== 'bash' && shell !== 'zsh') throw new CommandError(`The shell must be bash or zsh, not "${shell}"`)
  const commands = await listCommands()
  const names = commands.map(({ name }) => name).join(' ')
  const cases = commands.map(({ name, help, subcommands }) => {
    const options = new Set(help.match(/(?<=^ +(?:-\w, )?|\[|\| )--?[a-z][a-z-]+/gm))
    return `    ${name}) flags='${[...options].join(' ')}' subcommands='${subcommands.join(' ')}' ;;`
  })
  environment.out((shell === 'bash' ? bashScript : zshScript)(names, cases.join('\n')))
  return 0
}

function bashScript(names: string, cases: string): string {
  return `_tskeeper() {
  local word=\${COMP_WORDS[COMP_CWORD]} flags= subcommands= choices=
  case \${COMP_WORDS[1]} in
${cases}
  esac
  if [[ $COMP_CWORD -eq 1 ]]; then choices='${names}'
  elif [[ $word == -* ]]; then choices=$flags
  elif [[ $COMP_CWORD -eq 2 ]]; then choices=$subcommands
  fi
  COMPREPLY=($(compgen -W "$choices" -- "$word"))
}
complete -o default -F _tskeeper tskeeper
`
}

function zshScript(names: string, cases: string): string {
  return `_tskeeper() {
  local flags= subcommands=
  case $words[2] in
${cases}
  esac
  if (( CURRENT == 2 )); then compadd -- ${names}
  elif [[ $PREFIX == -* ]]; then compadd -- \${=flags}
  elif (( CURRENT == 3 )) && [[ -n $subcommands ]]; then compadd -- \${=subcommands}
  else _files
  fi
}
compdef _tskeeper tskeeper
`
}
