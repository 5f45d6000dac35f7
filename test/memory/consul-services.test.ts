// @module-tag search

// 1,000 services with a TTL of 10 s on three members, and a blocking health query for each.
import { Agent, request } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { ConsulCluster } from '../interop/consul/servers.ts';
import { residentMebibytes } from '../support/process-figures.ts';
import { isLong } from '../support/rounds.ts';
import { pass } from '../support/until.ts';

const SERVICES = 1000;
/** Clients report three times in a TTL. */
const INTERVAL_MS = 3333;
const ROUNDS = 9;

it.runIf(isLong)(
  `${SERVICES} services report at any member, and wake no query`,
  async () => {
    const ours = await ConsulCluster.start(3);
    const agent = new Agent({ keepAlive: true, maxFreeSockets: SERVICES });
    onTestFinished(() => {
      agent.destroy();
      return ours.stop();
    });
    /** Resolves to `X-Consul-Index`. */
    const ask = (member: number, method: string, path: string, body = ''): Promise<number> =>
      new Promise((resolve, reject) => {
        const url = `http://${ours.addresses[member % 3]}/v1/${path}`;
        const sent = request(url, { method, agent }, (response) => {
          if (response.statusCode !== 200) reject(new Error(`${path}: ${response.statusCode}`));
          response.resume().on('end', () => resolve(Number(response.headers['x-consul-index'])));
        });
        sent.on('error', reject).end(body);
      });
    const timed = async (work: Promise<unknown>, began = performance.now()): Promise<number> =>
      work.then(() => performance.now() - began);
    const resident = () => ours.cluster.members.map(({ pid }) => residentMebibytes(pid).toFixed(0));

    const before = resident();
    const [reportMs, wakeMs]: [number[], number[]] = [[], []];
    let earlyAnswers = 0;
    async function service(id: number): Promise<void> {
      const [name, Check] = [`s${id}`, { TTL: '10s', Status: 'passing' }];
      await pass((id * INTERVAL_MS) / SERVICES);
      await ask(id, 'PUT', 'agent/service/register', JSON.stringify({ Name: name, Check }));
      const health = `health/service/${name}?passing`;
      const waiting = ask(id, 'GET', `${health}&index=${await ask(id, 'GET', health)}`);
      let isAnswered = false;
      void waiting.then(() => (isAnswered = true));
      for (let round = 0; round < ROUNDS; round++) {
        await pass(INTERVAL_MS);
        reportMs.push(await timed(ask(id + round, 'PUT', `agent/check/pass/service:${name}`)));
      }
      if (isAnswered) earlyAnswers++;
      const failed = ask(id + 1, 'PUT', `agent/check/fail/service:${name}`);
      wakeMs.push(await timed(Promise.all([failed, waiting])));
    }
    await Promise.all(Array.from({ length: SERVICES }, (_, id) => service(id)));

    const figures = (all: number[]): string => {
      const at = (share: number) => all.toSorted((a, b) => a - b)[Math.floor(share * all.length)]!;
      return `median ${at(0.5).toFixed(1)} ms, 99th percentile ${at(0.99).toFixed(1)} ms`;
    };
    console.log(
      `report: ${figures(reportMs)}\nfailure until its query answers: ${figures(wakeMs)}`,
    );
    console.log(`resident MiB of the members: ${before} before, ${resident()} after`);
    expect(earlyAnswers).toBe(0);
  },
  300_000,
);
