import { file } from './file.ts';
import { httpServer } from './http-server.ts';
import { kafkaTopic } from './kafka.ts';
import { mysql } from './mysql.ts';
import { s3Object } from './object-store.ts';
import { postgresql } from './postgresql.ts';
import { redisKey } from './redis.ts';
import { redisServer } from './redis-server.ts';
import type { Resource } from './resource.ts';
import { sqliteRow } from './sqlite.ts';

export const RESOURCES: readonly Resource[] = [
  file,
  httpServer,
  sqliteRow,
  postgresql,
  mysql,
  s3Object,
  kafkaTopic,
  redisServer,
  redisKey,
];
