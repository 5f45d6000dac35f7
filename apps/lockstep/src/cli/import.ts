import type { Command } from 'commander';
import { declareImportConsul } from './import-consul.ts';
import { declareImportRedis } from './import-redis.ts';
import { declareImportZooKeeper } from './import-zookeeper.ts';

export function declareImport(program: Command): void {
  const importing = program.command('import').description('Copy data from another server.');
  declareImportRedis(importing);
  declareImportZooKeeper(importing);
  declareImportConsul(importing);
}
