import { Argument, type Command } from 'commander';
import { plainExitCodesHelp } from '../../../cli-runtime/exit-codes.ts';
import { print } from '../../../cli-runtime/output/stdout.ts';

/**
 * The completion script for each shell. Each script calls `leasehold __complete WORDS...`, which prints suggestions in
 * the format of kubectl plugins. For `--option=value`, a suggestion contains only the value.
 */
const SCRIPTS = {
  bash: `_leasehold() {
  local IFS=$'\\n' rest=$COMP_LINE i word words=() kept line lines=()
  COMPREPLY=()
  # Bash also splits words at = and :, and replaces only what follows them.
  for ((i = 0; i <= COMP_CWORD; i++)); do
    word=\${COMP_WORDS[i]}
    if ((i > 0)) && [[ $rest != [[:space:]]* ]]; then words[-1]+=$word; else words+=("$word"); fi
    rest=\${rest#*"$word"}
  done
  word=\${words[-1]}
  kept=\${word%"$2"}
  [[ $kept == --*=* ]] && kept=\${kept#*=}
  words=("\${words[@]//[\\\\\\"\\']/}")
  mapfile -t lines < <(leasehold __complete "\${words[@]:1}" 2>/dev/null)
  for line in "\${lines[@]}"; do
    if [ "$line" = :4 ]; then compopt +o default; continue; fi
    line=\${line%%$'\\t'*}
    [[ $line == :* ]] && continue
    line=\${line#"$kept"}
    # Within quotes, names stay as they are.
    [[ $word == [\\"\\']* ]] || printf -v line %q "$line"
    COMPREPLY+=("$line")
  done
}
complete -o default -F _leasehold leasehold
`,
  zsh: `#compdef leasehold
_leasehold() {
  local line directive=:0
  local -a found
  local -a typed=("\${(@)words[2,CURRENT]//[\\\\\\"\\']/}")
  for line in "\${(@f)$(leasehold __complete "\${typed[@]}" 2>/dev/null)}"; do
    if [[ $line == :* ]]; then directive=$line; continue; fi
    found+=("\${\${line%%$'\\t'*}//:/\\\\:}")
    [[ $line == *$'\\t'* ]] && found[-1]+=":\${line#*$'\\t'}"
  done
  compset -P '--*='
  if (( $#found )); then _describe leasehold found
  elif [[ $directive == :0 ]]; then _files
  fi
}
compdef _leasehold leasehold
`,
  fish: `function __leasehold_complete
  set -l words (commandline -opc) (string replace --all --regex '[\\\\\\\\"\\']' '' -- (commandline -ct))
  set -l option (string match --regex -- '^--[^=]*=' $words[-1])
  for line in (leasehold __complete $words[2..] 2>/dev/null | string match --invert --regex '^:')
    echo "$option$line"
  end
end
complete -c leasehold -n 'not contains -- -- (commandline -opc)' -f -a '(__leasehold_complete)'
`,
} as const;

const MANUAL = `
Completes commands, options, namespaces, and names of locks, elections, jobs
and sessions, which it reads from the cluster.

To enable it permanently
  bash  echo 'source <(leasehold completion bash)' >> ~/.bashrc
  zsh   echo 'source <(leasehold completion zsh)' >> ~/.zshrc   # after compinit
  fish  leasehold completion fish > ~/.config/fish/completions/leasehold.fish

To complete 'kubectl leasehold', set up kubectl's own completion. It needs the
program kubectl_complete-leasehold on the PATH, which npm installs.

`;

export function addCompletionCommand(program: Command): void {
  program
    .command('completion')
    .summary('print a completion script for your shell')
    .description('Prints a shell completion script for leasehold.')
    .usage('SHELL')
    .addArgument(new Argument('<shell>').choices(Object.keys(SCRIPTS)))
    .addHelpText('after', MANUAL + plainExitCodesHelp([]))
    .action((shell: keyof typeof SCRIPTS) => print(SCRIPTS[shell]));
}
