import { createRequire } from 'node:module';
import type express from 'express';

const load = createRequire(import.meta.url);

export const EXPRESS: [string, typeof express][] = [
  ['Express 4', load('express-4')],
  ['Express 5', load('express')],
];
