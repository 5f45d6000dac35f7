// Readers of the values of command-line options. Each throws an error that names the option.
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';

export const text = (preset: string): { type: 'string'; default: string } => ({
  type: 'string',
  default: preset,
});

export const wordsOf = (line: string): string[] => line.split(' ').filter((word) => word !== '');

export function numberOf(flag: string, word: string, min: number, max: number): number {
  if (word.trim() !== '' && Number(word) >= min && Number(word) <= max) return Number(word);
  throw new Error(`--${flag}: '${word}' is not a number from ${min} to ${max}`);
}

export function countOf(flag: string, word: string, min = 1, max = 1e9): number {
  if (/^\d+$/.test(word)) return numberOf(flag, word, min, max);
  throw new Error(`--${flag}: '${word}' is not a whole number`);
}

/** Absolute, because servers run in a temporary directory. */
export function existingPath(flag: string, path: string): string {
  if (existsSync(path)) return resolve(path);
  throw new Error(`--${flag}: ${path} does not exist`);
}
