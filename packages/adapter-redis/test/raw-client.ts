export { encode, RawClient } from '../../../test/support/redis.ts';
