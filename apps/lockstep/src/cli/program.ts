// Each file of this folder declares a group of commands. Declarations load on every start, so an
// action imports its code from `commands/` only when it runs.
import { Command } from 'commander';
import { EXIT_CODES } from '../exit-code.ts';
import { VERSION } from '../version.ts';
import { declareRecover, declareSnapshot } from './backup.ts';
import { declareCerts } from './certs.ts';
import { declareCluster } from './cluster.ts';
import { declareDemo } from './demo.ts';
import { declareImport } from './import.ts';
import { declareLocks } from './locks.ts';
import { declareMember } from './member.ts';
import { declareServe } from './serve.ts';
import { completeSharedFlags } from './shared-flags.ts';

/** In the order of `--help`. */
const GROUPS: readonly ((program: Command) => void)[] = [
  declareServe,
  declareDemo,
  declareLocks,
  declareCluster,
  declareMember,
  declareSnapshot,
  declareRecover,
  declareImport,
  declareCerts,
];

export function createProgram(): Command {
  const program = new Command('lockstep')
    .description('Locks, leader election and configuration for etcd, ZooKeeper and Redis clients.')
    .version(VERSION, '-V, --version', 'Show the version.')
    .enablePositionalOptions()
    .helpOption('-h, --help', 'Show help.')
    .helpCommand('help [command]', 'Show help for a command.')
    .showSuggestionAfterError()
    .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : EXIT_CODES.usage.code));
  for (const declare of GROUPS) declare(program);
  completeSharedFlags(program);
  return program;
}
