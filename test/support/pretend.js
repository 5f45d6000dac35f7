// Preloaded into the command in place of another operating system, or of a DNS server.
import dns from 'node:dns';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const { PRETEND_PLATFORM: platform, PRETEND_ADDRESSES: addresses } = process.env;

if (platform !== undefined) {
  // The native module is chosen by the platform, so it is loaded first.
  await import('classic-level');
  Object.defineProperty(process, 'platform', { value: platform });
}

if (platform === 'win32') {
  const { fsync } = fs;
  fs.fsync = (descriptor, done) => {
    if (!fs.fstatSync(descriptor).isDirectory()) return fsync(descriptor, done);
    const error = new Error('EPERM: operation not permitted, fsync');
    process.nextTick(done, Object.assign(error, { code: 'EPERM' }));
  };
}

if (addresses !== undefined) {
  const all = addresses.split(',').map((address) => ({ address, family: 4 }));
  const { lookup } = dns;
  dns.lookup = (name, options, done) =>
    name.endsWith('.test') ? process.nextTick(done, null, all) : lookup(name, options, done);
}

syncBuiltinESMExports();
