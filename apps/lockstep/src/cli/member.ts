import type { Command } from 'commander';
import { type AdminFlags, adminOption, outputOption } from './shared-flags.ts';

const loadMemberCommands = () => import('../commands/member.ts');

export function declareMember(program: Command): void {
  const member = program
    .command('member')
    .description('List, add, promote, remove or update members.');
  const MEMBER = 'Give its name, id or peer address.';

  member
    .command('list')
    .description('List the members with id, name, role and addresses.')
    .addOption(adminOption())
    .addOption(outputOption())
    .action(async ({ admin, json }: AdminFlags) =>
      (await loadMemberCommands()).printMembers(admin, json === true),
    );

  member
    .command('add <name>')
    .description('Add a member as a learner, and print the command that starts it.')
    .addOption(adminOption())
    .requiredOption('--peer <host:port>', 'Peer address of the new member.')
    .option('--voter', 'Promote the member automatically when it has caught up.')
    .action(
      async (name: string, { admin, peer, voter }: AdminFlags & { peer: string; voter?: true }) =>
        (await loadMemberCommands()).addMember(admin, name, peer, voter !== true),
    );

  member
    .command('promote <member>')
    .description(`Promote a learner that has caught up to a voter. ${MEMBER}`)
    .addOption(adminOption())
    .action(async (which: string, { admin }: AdminFlags) =>
      (await loadMemberCommands()).promoteMember(admin, which),
    );

  member
    .command('remove <member>')
    .description(`Remove a member permanently; its process exits. ${MEMBER}`)
    .addOption(adminOption())
    .action(async (which: string, { admin }: AdminFlags) =>
      (await loadMemberCommands()).removeMember(admin, which),
    );

  member
    .command('update <member>')
    .description(`Change the peer address of a member. ${MEMBER}`)
    .addOption(adminOption())
    .requiredOption('--peer <host:port>', 'New peer address.')
    .action(async (which: string, { admin, peer }: AdminFlags & { peer: string }) =>
      (await loadMemberCommands()).updateMember(admin, which, peer),
    );
}
