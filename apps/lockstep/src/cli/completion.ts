// Completion scripts, generated from the declared commands. All three work alike: they find the
// command among the words typed so far, and then offer its flags, subcommands or values.
import { Argument, type Command, type Option as Flag } from 'commander';
import { commandsBelow } from './shared-flags.ts';

interface Offer {
  readonly word: string;
  readonly description: string;
}

interface Completion {
  /** Such as `lockstep member add`. */
  readonly path: string;
  /** Subcommands, or the choices of the first argument. */
  readonly words: readonly Offer[];
  readonly flags: readonly Flag[];
}

const SCRIPTS = { bash: bashScript, zsh: zshScript, fish: fishScript };

export function declareCompletion(program: Command): void {
  program
    .command('completion')
    .description('Print a completion script for a shell.')
    .addArgument(new Argument('<shell>').choices(Object.keys(SCRIPTS)))
    .addHelpText(
      'after',
      `
Add one line to the shell's startup file:
  bash   source <(lockstep completion bash)
  zsh    source <(lockstep completion zsh)      (after compinit)
  fish   lockstep completion fish | source`,
    )
    .action((shell: keyof typeof SCRIPTS) =>
      console.log(SCRIPTS[shell]([program, ...commandsBelow(program)].map(completionOf))),
    );
}

export const pathOf = (command: Command): string =>
  command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;

function completionOf(command: Command): Completion {
  const choices = command.registeredArguments[0]?.argChoices ?? [];
  // A hidden flag with a description is hidden only to keep the help short, so complete it.
  const hidden = command.options.filter(({ hidden, description }) => hidden && description !== '');
  return {
    path: pathOf(command),
    words: [
      ...command.commands.map((each) => ({ word: each.name(), description: each.description() })),
      ...choices.map((word) => ({ word, description: '' })),
    ],
    flags: [...command.createHelp().visibleOptions(command), ...hidden],
  };
}

const summaryOf = (description: string): string => description.split(/\.(?: |$)/)[0]!;
const spellings = ({ short, long }: Flag): string[] =>
  [short, long].filter((one) => one !== undefined);
const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;
const pathPattern = (all: readonly Completion[]): string[] =>
  all.slice(1).map(({ path }) => quoted(path));

/** Branches of a `case` on "PATH PREVIOUS-WORD", for the flags that take a value. */
function valueBranches(all: readonly Completion[], offer: (choices: string) => string): string {
  const patterns = new Map<string, string[]>();
  for (const { path, flags } of all) {
    for (const flag of flags.filter(({ required }) => required)) {
      const choices = flag.argChoices?.join(' ') ?? '';
      const added = spellings(flag).map((word) => quoted(`${path} ${word}`));
      patterns.set(choices, [...(patterns.get(choices) ?? []), ...added]);
    }
  }
  return [...patterns]
    .map(([choices, list]) => `    ${list.join('|')}) ${offer(choices)}; return ;;`)
    .join('\n');
}

function bashScript(all: readonly Completion[]): string {
  const offer = (words: string): string => `COMPREPLY=($(compgen -W "${words}" -- "$current"))`;
  const branches = all.map(({ path, words, flags }) => {
    const names = quoted(words.map(({ word }) => word).join(' '));
    const spelled = quoted(flags.flatMap(spellings).join(' '));
    return `    ${quoted(path)}) names=${names}; flags=${spelled} ;;`;
  });
  return `_lockstep() {
  local current=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD-1]}
  local cmd=lockstep word names flags
  COMPREPLY=()
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$cmd $word" in ${pathPattern(all).join('|')}) cmd="$cmd $word" ;; esac
  done
  case "$cmd $previous" in
${valueBranches(all, offer)}
  esac
  case $cmd in
${branches.join('\n')}
  esac
  if [[ $current == -* ]]; then names=$flags; fi
  ${offer('$names')}
}
complete -o default -F _lockstep lockstep`;
}

function zshScript(all: readonly Completion[]): string {
  const list = (offers: readonly Offer[]): string =>
    offers.map(({ word, description }) => quoted(`${word}:${summaryOf(description)}`)).join(' ');
  const branches = all.map(({ path, words, flags }) => {
    const offers = flags.flatMap((flag) =>
      spellings(flag).map((word) => ({ word, description: flag.description })),
    );
    return `    ${quoted(path)}) names=(${list(words)}); flags=(${list(offers)}) ;;`;
  });
  return `#compdef lockstep
_lockstep() {
  local cmd=lockstep word
  local -a names flags
  for word in "\${(@)words[2,CURRENT-1]}"; do
    case "$cmd $word" in ${pathPattern(all).join('|')}) cmd="$cmd $word" ;; esac
  done
  case "$cmd $words[CURRENT-1]" in
${valueBranches(all, (choices) => (choices === '' ? '_files' : `compadd ${choices}`))}
  esac
  case $cmd in
${branches.join('\n')}
  esac
  if [[ $PREFIX == -* ]]; then _describe flag flags
  elif (( $#names )); then _describe command names
  else _files
  fi
}
if [[ $funcstack[1] == _lockstep ]]; then _lockstep "$@"; else compdef _lockstep lockstep; fi`;
}

function fishScript(all: readonly Completion[]): string {
  const text = (value: string): string => `'${value.replace(/[\\']/g, '\\$&')}'`;
  const lines = all.flatMap(({ path, words, flags }) => {
    const complete = (what: string, description: string): string =>
      `complete -c lockstep -n '__lockstep_at ${path}' ${what} -d ${text(summaryOf(description))}`;
    return [
      ...words.map(({ word, description }) => complete(`-f -a ${word}`, description)),
      ...flags.map(({ short, long, required, argChoices, description }) => {
        const value = argChoices ? ` -x -a ${text(argChoices.join(' '))}` : required ? ' -r' : '';
        return complete(
          `${short ? `-s ${short.slice(1)} ` : ''}-l ${long!.slice(2)}${value}`,
          description,
        );
      }),
    ];
  });
  return `function __lockstep_at
  set -l cmd lockstep
  for word in (commandline -opc)[2..]
    if contains -- "$cmd $word" ${pathPattern(all).join(' ')}
      set cmd "$cmd $word"
    end
  end
  test "$cmd" = "$argv"
end
complete -c lockstep -e
${lines.join('\n')}`;
}
