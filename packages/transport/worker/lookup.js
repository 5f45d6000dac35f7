// The child process of src/peer-lookup.ts. Each message is a name, and gets one answer.
import dns from 'node:dns';

process.on('message', (name) => {
  dns.lookup(name, { all: true }, (error, addresses) => {
    const failure = error && { code: error.code, message: error.message };
    process.send(failure ? { name, failure } : { name, addresses });
  });
});

// An ordinary exit would wait for the lookups that hang.
const end = () => process.kill(process.pid, 'SIGKILL');
process.on('disconnect', end);
if (!process.connected) end();
