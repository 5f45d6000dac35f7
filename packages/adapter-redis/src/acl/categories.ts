import { type CommandSpec, hasFlag } from '../state/command.ts';

/** Whether a command or subcommand belongs to a category, by its row's categories or flags. */
export function isInCategory(spec: CommandSpec, category: string): boolean {
  if ((spec.categories as readonly string[]).includes(category)) return true;
  switch (category) {
    case 'dangerous':
      return isInCategory(spec, 'admin');
    case 'slow':
      return !isInCategory(spec, 'fast');
    case 'read':
    case 'write':
      return spec.isDataless !== true && hasFlag(spec, category === 'read' ? 'readonly' : 'write');
    case 'pubsub':
    case 'fast':
    case 'blocking':
      return hasFlag(spec, category);
    default:
      return false;
  }
}
