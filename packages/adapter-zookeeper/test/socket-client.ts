export { SocketClient } from '../../../test/support/zookeeper.ts';
