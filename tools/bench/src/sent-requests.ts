// Counts what the Node.js clients of this process send.
import { Connection } from '../../../packages/client/src/connection/connection.ts';
import { FailoverStream } from '../../../packages/client/src/streams/failover-stream.ts';

export const sent = { renewals: 0, others: 0 };
const { call } = Connection.prototype;
Connection.prototype.call = function (...words) {
  sent.others += 1;
  return Reflect.apply(call, this, words);
};
const { write } = FailoverStream.prototype;
FailoverStream.prototype.write = function (request) {
  sent['id' in request ? 'renewals' : 'others'] += 1;
  write.call(this, request);
};
