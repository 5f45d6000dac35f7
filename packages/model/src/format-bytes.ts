const UNITS = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB'];

/** In the units of quotas: `512 bytes`, `1.5 KiB`, `120 MiB`. */
export function formatBytes(bytes: number): string {
  const power = [1, 2, 3, 4].findLast((one) => bytes >= 1024 ** one) ?? 0;
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${UNITS[power]}`;
}
