// Plays the commands of Raft's scenario runner, and checks the safety properties after each.
import type { ScenarioMember } from '../../../../packages/raft/test/scenario-cluster.ts';
import { ScenarioRunner } from '../../../../packages/raft/test/scenario-runner.ts';
import { check } from './scenario.ts';

/** Also knows the entries that are not on disk yet. */
function termAt({ tasks, log }: ScenarioMember, index: number): number | undefined {
  const unwritten = tasks.flatMap(({ entries }) => entries);
  return unwritten.findLast((entry) => entry.index === index)?.term ?? log.term(index);
}

class History {
  readonly committed: { term: number | undefined; inTerm: number }[] = [];
  readonly #leaders = new Map<number, number>();

  observe(member: ScenarioMember): void {
    const { role, term, commit } = member.raft;
    if (role === 'leader') {
      check('electionSafety', (this.#leaders.get(term) ?? member.id) === member.id);
      this.#leaders.set(term, member.id);
      for (const [at, entry] of this.committed.entries()) {
        check('leaderCompleteness', term <= entry.inTerm || termAt(member, at + 1) === entry.term);
      }
    }
    for (let at = 0; at < commit; at++) {
      this.committed[at] ??= { term: termAt(member, at + 1), inTerm: term };
      check('stateMachineSafety', this.committed[at]!.term === termAt(member, at + 1));
    }
  }
}

/** The voters are 1, 2 and 3, and 1 leads at the start. A script has at most one read. */
export function play(script: string, options = ''): void {
  const runner = new ScenarioRunner();
  runner.run(`cluster voters=1,2,3 ${options}`.trim());
  const { cluster } = runner;
  Object.assign(cluster.settings, { takesNotices: () => true });
  for (const id of cluster.members.keys()) cluster.restart(id);
  const history = new History();
  let committedAtRead = 0;
  for (const command of ['elect 1', ...script.trim().split(/\s*[;\n]\s*/)]) {
    if (command.startsWith('read ')) committedAtRead = history.committed.length;
    const output = runner.run(command).join('\n');
    // Leaders come first: what their followers commit wrongly is only a consequence.
    const members = [...cluster.members.values()];
    const leaders = members.filter(({ raft }) => raft.role === 'leader');
    for (const member of [...leaders, ...members]) history.observe(member);
    const readIndex = /^\d: read \d+ at (\d+)/m.exec(output)?.[1];
    check('freshRead', readIndex === undefined || Number(readIndex) >= committedAtRead);
    if (output.includes('stops:')) throw new Error(output);
  }
}
