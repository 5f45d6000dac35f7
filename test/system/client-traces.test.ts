// The Node.js client's spans, as OpenTelemetry's own SDK exports them.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { context, propagation, SpanStatusCode, trace } from '@opentelemetry/api';
import * as sdk from '@opentelemetry/sdk-trace-node';
import { build } from 'esbuild';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { LONG, useMember } from '../../packages/client/test/harness.ts';
import { run } from '../support/tarballs.ts';

const member = useMember();
const directory = mkdtempSync(join(tmpdir(), 'lockstep-traces-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** The provider is registered after `connect`, as in a program that sets up tracing late. */
const traced = (): string => `
  import { once } from 'node:events';
  import { connect } from '@lockstep/client';
  import { trace } from '@opentelemetry/api';
  import * as sdk from '@opentelemetry/sdk-trace-node';

  connect({ endpoints: '${member.address}', grace: 0 }).then(async (client) => {
    const exporter = new sdk.InMemorySpanExporter();
    const spanProcessors = [new sdk.SimpleSpanProcessor(exporter)];
    new sdk.NodeTracerProvider({ spanProcessors }).register();
    const [tracer, tokens, ignore] = [trace.getTracer('shop'), [], () => {}];
    const options = { ttl: 120_000, owner: 'private' };
    await tracer.startActiveSpan('request', async (request) => {
      await client.withLock('job', options, async (hold) => {
        tokens.push(String(hold.token));
        await client.tryLock('job');
        await client.lock('job', { wait: 1 }).catch(ignore);
        await client.lock('job', { signal: AbortSignal.abort('private') }).catch(ignore);
        tracer.startSpan('work').end();
        throw new Error('private');
      }).catch(ignore);
      await client.withSemaphore('pool', 2, options, async (hold) => {
        tokens.push(String(hold.token));
        await client.semaphore('pool', 3).catch(ignore);
        await Promise.all([once(hold.signal, 'abort'), client.requestStepDown('pool')]);
      }).catch(ignore);
      request.end();
    });
    await client.close();
    const all = exporter.getFinishedSpans();
    const spans = all.map(({ name, parentSpanContext, attributes, status, events, ...span }) => {
      const parent = all.find((one) => one.spanContext().spanId === parentSpanContext?.spanId);
      const tracer = span.instrumentationScope.name;
      return { tracer, name, parent: parent?.name, attributes, status, events };
    });
    console.log(JSON.stringify({ tokens, spans }));
  });`;

/** Runs the program as one file, in a folder without node_modules. */
async function runBundled(contents: string, external: string[] = []): Promise<string> {
  const outfile = join(directory, 'bundle.cjs');
  const stdin = { contents, resolveDir: import.meta.dirname };
  await build({ stdin, outfile, external, bundle: true, platform: 'node' });
  return run(directory, process.execPath, outfile);
}

const runInstalled = (program: string): Promise<string> =>
  run(import.meta.dirname, process.execPath, '--input-type=module', '--eval', program);

function span(name: string, parent?: string, fields: object = {}, code = 0): object {
  const entries = Object.entries(fields).map(([key, value]) => [`lockstep.${key}`, value]);
  const tracer = name.startsWith('lockstep.') ? 'lockstep' : 'shop';
  const attributes = Object.fromEntries(entries);
  return { tracer, name, parent, attributes, status: { code }, events: [] };
}

it.each([
  ['installed', runInstalled],
  ['bundled', runBundled],
])('waits and holds are spans, when the client is %s', async (_, start) => {
  const { tokens, spans } = JSON.parse(await start(traced()));
  const [WAIT, HOLD, ERROR] = ['lockstep.wait', 'lockstep.hold', 2];
  const job = { name: 'job', kind: 'lock' };
  const pool = { name: 'pool', kind: 'semaphore' };
  const loss = { outcome: 'lost', reason: 'step-down' };
  expect(spans).toEqual([
    span(WAIT, 'request', { ...job, token: tokens[0], outcome: 'granted' }),
    ...['busy', 'timeout', 'cancelled'].map((outcome) => span(WAIT, HOLD, { ...job, outcome })),
    span('work', HOLD),
    span(HOLD, 'request', { ...job, token: tokens[0], outcome: 'released' }),
    span(WAIT, 'request', { ...pool, token: tokens[1], outcome: 'granted' }),
    span(WAIT, HOLD, { ...pool, outcome: 'failed' }, ERROR),
    span(HOLD, 'request', { ...pool, token: tokens[1], ...loss }, ERROR),
    span('request'),
  ]);
});

it('the client works where OpenTelemetry is not installed', async () => {
  const program = `
    import { connect } from '@lockstep/client';
    connect({ endpoints: '${member.address}' }).then((client) =>
      client.withLock('plain', () => console.log('held')).then(() => client.close()));`;
  expect(await runBundled(program, ['@opentelemetry/*'])).toBe('held\n');
});

function recordSpans(): sdk.InMemorySpanExporter {
  const exporter = new sdk.InMemorySpanExporter();
  new sdk.NodeTracerProvider({
    spanProcessors: [new sdk.SimpleSpanProcessor(exporter)],
  }).register();
  onTestFinished(() => {
    for (const api of [trace, context, propagation]) api.disable();
  });
  return exporter;
}

it("a leader's jobs have their own traces, and a lock's work is in the hold's", async () => {
  const exporter = recordSpans();
  const client = await member.connect();
  function tracesOfTwoJobs(): number {
    const jobs = ['a', 'b'].map((name) => trace.getTracer('shop').startSpan(name));
    return new Set(jobs.map((job) => job.spanContext().traceId)).size;
  }
  await client.lead('term', LONG, () => expect(tracesOfTwoJobs()).toBe(2));
  expect(await client.withLock('block', LONG, tracesOfTwoJobs)).toBe(1);
  const holds = exporter.getFinishedSpans().filter(({ name }) => name === 'lockstep.hold');
  expect(holds.map(({ attributes }) => attributes['lockstep.name'])).toEqual(['term', 'block']);
});

it('a hold whose release fails is an error', async () => {
  const exporter = recordSpans();
  const wire = await member.wire();
  const client = await member.connect({ endpoints: wire.address, timeout: 2000 });
  await client.withLock('stuck', LONG, () => wire.reset('refuse'));
  wire.reset();
  await client.close();
  expect(exporter.getFinishedSpans().at(-1)).toMatchObject({
    attributes: { 'lockstep.outcome': 'release-failed' },
    status: { code: SpanStatusCode.ERROR },
  });
});
