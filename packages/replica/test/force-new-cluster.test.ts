import { createStateMachine, encodeForceNewCluster } from '@lockstep/state-machine';
import { MemoryLogContents, openMemoryLog } from '@lockstep/storage';
import { expect, it, onTestFinished } from 'vitest';
import { onlyVoters } from '../src/backup/bootstrap-checkpoint.ts';
import { forceNewCluster } from '../src/index.ts';
import { journalExtension } from './journal-extension.ts';
import { World } from './test-world.ts';

it("a recovery keeps a cut-off leader's last write, but does not count it as committed", async () => {
  const world = new World();
  const { time } = world;
  const leader = world.elect();
  time.advance(3000);
  leader.write('committed');
  time.until('it is applied', () => leader.has('committed'));
  const { revision } = leader.replica.state;
  world.isolate(leader);
  leader.write('alone');
  time.advance(5);
  for (const member of world.members) world.kill(member);

  const disks = setInterval(() => time.advance(100), 1);
  onTestFinished(() => clearInterval(disks));
  const bootstrap = { clusterId: 0xccn, members: [], options: {} };
  let committed = 0;
  const { revisionBefore } = await forceNewCluster({
    member: leader.id,
    formerCluster: '00000000000000cc',
    cluster: '00000000000000dd',
    openFormerLog: openMemoryLog(time, leader.log),
    openLog: openMemoryLog(time, new MemoryLogContents()),
    checkpoints: leader.checkpoints.mount(),
    formerCheckpoint: leader.disk.checkpoint,
    checkpoint: 'image-9',
    createStateMachine: (checkpoint) =>
      createStateMachine({ extensions: [journalExtension], image: checkpoint, bootstrap }),
    bootstrap: onlyVoters(world.ids),
    clock: time,
    command(known) {
      committed = known;
      return encodeForceNewCluster({ member: leader.id, clusterId: 0xddn, peerAddress: '' });
    },
  });
  expect([committed, revisionBefore]).toEqual([revision, revision + 1]);
});
