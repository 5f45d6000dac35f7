// Each file of this folder declares a group of commands. Declarations load on every start, so an
// action imports its code from `commands/` only when it runs.

import { Command } from 'commander';
import { EXIT_CODES } from '../exit-code.ts';
import { VERSION } from '../version.ts';
import { declareBackup } from './archive.ts';
import { declareRecover, declareSnapshot } from './backup.ts';
import { declareBootstrap } from './bootstrap.ts';
import { declareBridge } from './bridge.ts';
import { declareCerts } from './certs.ts';
import { declareChanges } from './changes.ts';
import { declareClients } from './clients.ts';
import { declareCluster } from './cluster.ts';
import { declareCompletion } from './completion.ts';
import { declareDemo } from './demo.ts';
import { declareElect } from './elect.ts';
import { declareFence } from './fence.ts';
import { declareHistory } from './history.ts';
import { declareImport } from './import.ts';
import { declareInit } from './init.ts';
import { declareOnCall } from './jobs.ts';
import { declareKeys } from './keys.ts';
import { declareLocks } from './locks.ts';
import { declareMember } from './member.ts';
import { warnOfRepeatedFlags } from './repeated-flags.ts';
import { declareConfig, declareServe } from './serve.ts';
import { commandsBelow, completeSharedFlags } from './shared-flags.ts';
import { declareAuth, declareTenant } from './tenant.ts';
import { refuseUndecodedWords } from './undecoded-words.ts';
import { declareUpgrade } from './upgrade.ts';
import { declareWork } from './work.ts';

/** In the order of `--help`, under its headings. */
const GROUPS: Readonly<Record<string, readonly ((program: Command) => void)[]>> = {
  'Run:': [declareInit, declareServe, declareBootstrap, declareDemo, declareConfig, declareCerts],
  'Locks:': [declareLocks, declareHistory, declareBridge, declareElect, declareFence],
  'Jobs and groups:': [declareWork, declareOnCall],
  'Keys:': [declareKeys, declareChanges],
  'Cluster:': [declareCluster, declareClients, declareMember, declareUpgrade],
  'Tenants:': [declareTenant, declareAuth],
  'Backup and migration:': [declareBackup, declareSnapshot, declareRecover, declareImport],
  'Other:': [declareCompletion],
};

export function createProgram(): Command {
  const program = new Command('lockstep')
    .description(
      'Locks, leader election and configuration for etcd, ZooKeeper, Redis and Consul clients.',
    )
    .version(VERSION, '-V, --version', 'Show the version.')
    .enablePositionalOptions()
    .helpOption('-h, --help', 'Show help.')
    .helpCommand('help [command]', 'Show help for a command.')
    .showSuggestionAfterError()
    .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : EXIT_CODES.usage.code));
  for (const [heading, group] of Object.entries(GROUPS)) {
    program.commandsGroup(heading);
    for (const declare of group) declare(program);
  }
  program.helpCommand('help [command]', 'Show help for a command.');
  completeSharedFlags(program);
  warnOfRepeatedFlags([program, ...commandsBelow(program)]);
  refuseUndecodedWords(commandsBelow(program));
  return program;
}
