// @module-tag change

import { createRaft, type Message, type Ready } from '@lockstep/raft';
import { describe, expect, it } from 'vitest';
import type { CreateEngine, Engine } from '../src/index.ts';
import { engineContract } from '../src/testing/index.ts';
import { FixedLeader } from './fixed-leader.ts';
import { World } from './test-world.ts';

const createFixedLeader: CreateEngine = (config) => new FixedLeader(config);

describe.each([
  ['Raft', createRaft],
  ['a fixed leader', createFixedLeader],
])('%s', (_name, createEngine) => {
  for (const { name, check } of engineContract(createEngine)) it(name, check);
});

/** Defects in Raft's output, by the message with which the contract must report each. */
const DEFECTS: Record<string, (ready: Ready, engine: Engine) => Partial<Ready>> = {
  'an acknowledgement is not on disk': ({ messages, append }) => ({
    messages: [...messages, ...(append?.after ?? []).filter(({ kind }) => kind.startsWith('app'))],
  }),
  'a vote is not on disk': ({ append }) => ({
    append: append && {
      ...append,
      hardState: append.hardState && { ...append.hardState, vote: 0 },
    },
  }),
  'a change asks for no sync': ({ append }) => ({
    append: append && { ...append, mustSync: false },
  }),
  'an entry is not on the local disk': ({ append }) => ({ committed: append?.entries ?? [] }),
  'an entry is out of order': ({ committed }) => ({ committed: committed.toReversed() }),
  'members disagree': ({ committed }, { role }) => ({
    committed: committed.map((one) =>
      role === 'leader' ? one : { ...one, data: one.data.slice(1) },
    ),
  }),
  'a read is stale': ({ readStates }) => ({
    readStates: readStates.map((state) => ({ ...state, index: state.index - 1 })),
  }),
  'no snapshot was asked for': () => ({ snapshotsNeeded: [] }),
};

it.each(Object.entries(DEFECTS))('the contract fails if %s', (message, defect) => {
  const createBroken: CreateEngine = (config) => {
    const engine = createRaft(config);
    const take = engine.ready.bind(engine);
    engine.ready = () => {
      const ready = take();
      return { ...ready, ...defect(ready, engine) };
    };
    return engine;
  };
  expect(() => {
    for (const { check } of engineContract(createBroken)) check();
  }).toThrow(message);
});

/** Defects in what Raft makes of a message. */
const MISREADINGS: Record<string, (message: Message, engine: Engine) => Message> = {
  'a leader lacks a committed entry': (message, { lastIndex, term }) =>
    message.kind === 'vote' ? { ...message, lastIndex, lastTerm: term } : message,
  'an entry is not on a majority of disks': (message, { lastIndex }) =>
    message.kind === 'append-response' ? { ...message, index: lastIndex } : message,
};

it.each(Object.entries(MISREADINGS))('the contract fails if %s', (text, misread) => {
  const createBroken: CreateEngine = (config) => {
    const engine = createRaft(config);
    const step = engine.step.bind(engine);
    engine.step = (message) => step(misread(message, engine));
    return engine;
  };
  expect(() => {
    for (const { check } of engineContract(createBroken)) check();
  }).toThrow(text);
});

it('a cluster writes, reads and restarts on the engine that it is given', () => {
  const world = new World({ createEngine: createFixedLeader });
  const { members, time } = world;
  const leader = world.elect();
  for (const member of members) member.write(`from ${member.id}`);
  time.until('all is applied', () => members.every(({ journal }) => journal.length === 3));

  world.kill(leader);
  time.advance(5000);
  // Raft would have elected another member by now.
  expect(world.leader).toBeUndefined();
  world.start(leader);
  world.elect();
  world.member(2).write('later');
  time.until('it is answered', () => world.member(2).outcome('later') === 'new later');

  const seen: unknown[] = [];
  for (const member of members) {
    member.replica.readIndex({
      reached: () => seen.push(member.has('from 3') && member.has('later')),
      failed: (error) => seen.push(error),
    });
  }
  time.until('all have read', () => seen.length === 3);
  expect(seen).toEqual([true, true, true]);
  expect(members.filter(({ fatal }) => fatal)).toEqual([]);
});
