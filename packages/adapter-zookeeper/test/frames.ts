export * from '../../../tools/simulator/src/wire/zookeeper.ts';
