import { randomUUID } from 'node:crypto';

/** A UUID of version 7, which begins with the time. */
export function newDirectoryId(): string {
  const time = Date.now().toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}

/** When the directory was created. 0 if that was by a release up to 0.10.0. */
export const createdMs = (id: string): number =>
  id[14] === '7' ? Number.parseInt(id.slice(0, 8) + id.slice(9, 13), 16) : 0;
