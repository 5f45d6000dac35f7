/** A socket for both IP versions reports 10.0.0.1 as `::ffff:10.0.0.1`. This removes the prefix. */
export const unmappedIp = (address: string): string => address.replace(/^::ffff:(?=\d+\.)/, '');
