import type { Command } from 'commander';

/** Go reads `-name` as `--name`, and many published etcd commands rely on that. */
export function acceptSingleDashes(command: Command): void {
  const parse = command.parseOptions.bind(command);
  command.parseOptions = (words) => {
    let isValue = false;
    const doubled = words.map((word) => {
      const name = isValue ? undefined : /^--?([\w-]+)(=|$)/.exec(word)?.[1];
      const flag = command.options.find(({ long }) => name !== undefined && long === `--${name}`);
      // A value, such as a password, may look like a flag.
      isValue = flag?.required === true && !word.includes('=');
      return flag === undefined ? word : word.replace(/^--?/, '--');
    });
    return parse(doubled);
  };
}
