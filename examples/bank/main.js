const { createServer } = require('node:http');
const { json } = require('node:stream/consumers');
const { openBank } = require('./bank.js');

const { ENDPOINTS, PORT = 8080 } = process.env;

openBank(ENDPOINTS).then((bank) => {
  const server = createServer(async (request, response) => {
    try {
      response.end(await bank.transfer({ ...(await json(request)) }));
    } catch (error) {
      // After a 503, the caller sends the same transfer to any instance.
      const isInvalid = error instanceof RangeError || error instanceof SyntaxError;
      response.writeHead(isInvalid ? 400 : 503, { connection: 'close' }).end(error.message);
    }
  });
  process.once('SIGTERM', () => bank.close().then(() => server.close()));
  server.listen(PORT, '127.0.0.1', () => console.log(`listening on port ${PORT}`));
  return bank.audit();
});
