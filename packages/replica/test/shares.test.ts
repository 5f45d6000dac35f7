// @module-tag change

import { describe, expect, it } from 'vitest';
import { forever, openMember, times } from './scheduled-member.ts';

describe('the scheduler', () => {
  const greedy = {
    'pipelined scripts': ({ write }) => times(50, () => forever((done) => write('s', 7, done))),
    'pipelined cheap writes': ({ write }) =>
      times(2000, () => forever((done) => write('set', 0.02, done))),
    'costly reads': ({ read }) => times(10, () => forever((done) => read(3, done))),
  };
  const shareOf = (some, others) => {
    const sum = (all) => all.reduce((ms, { client }) => ms + client.workMs, 0);
    return sum(some) / (sum(some) + sum(others));
  };

  it.each(Object.entries(greedy))('gives half to a latecomer with the same %s', (_, load) => {
    const { connect, runFor } = openMember();
    const [first, second] = [connect(), connect()];
    load(first);
    runFor(2000);
    first.client.workMs = 0;
    load(second);
    runFor(1000);
    expect(shareOf([second], [first])).toBeCloseTo(0.5, 1);
  });

  it('gives half to a pool of connections that has rested, beside one that has not', () => {
    const { connect, runFor, time, work } = openMember();
    const rested = times(200, () => connect());
    for (const { write } of rested) write('report', 2);
    time.settle();
    work(1000);
    const fresh = times(200, () => connect());
    for (const { client } of rested) client.workMs = 0;
    for (const { write } of [...rested, ...fresh]) forever((done) => write('report', 2, done));
    runFor(4000);
    expect(Math.abs(shareOf(rested, fresh) - 0.5)).toBeLessThan(0.1);
  });

  it.each(['address', 'tenant'])('gives 100 connections of one %s no more than one', (by) => {
    const { connect, runFor } = openMember();
    const many = times(100, (i) => connect(by === 'address' ? '10.0.0.2' : `10.0.1.${i}`));
    const one = connect();
    for (const { client } of many) if (by === 'tenant') client.tenant = 'pay';
    for (const { write } of many) forever((done) => write('set', 0.5, done));
    greedy['pipelined scripts'](one);
    runFor(3000);
    expect(shareOf([one], many)).toBeCloseTo(0.5, 1);
  });
});
