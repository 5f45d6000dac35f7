// @module-tag search
// @module-tag manual

// New projects outside the checkout install the Go and Java clients as their READMEs say, and run
// the first program of their guides.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { ROOT, run } from '../../support/tarballs.ts';
import { guide, useShops } from '../fencing-pages/shop.ts';
import { buildMavenProject } from './maven-project.ts';

const block = (text: string, language: string): string =>
  new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 's').exec(text)![1]!;
const readme = (language: string): string =>
  readFileSync(join(ROOT, 'clients', language, 'README.md'), 'utf8');
const installation = (language: string): string =>
  block(readme(language), 'sh').replaceAll('/path/to/lockstep/', ROOT);

const POSTGRESQL = `<dependency>
  <groupId>org.postgresql</groupId><artifactId>postgresql</artifactId><version>42.7.7</version>
</dependency>`;

describe.runIf(isLong)('a new project', { timeout: 900_000 }, () => {
  const shops = useShops();

  async function inGo(project: string): Promise<string[]> {
    shops.save('go/main.go', block(guide('fencing-go'), 'go'));
    const script = `go mod init shop\n${installation('go')}\ngo build -trimpath`;
    await run(project, 'env', 'CGO_ENABLED=0', 'sh', '-ec', script);
    expect(readFileSync(join(project, 'go.mod'), 'utf8')).not.toContain('opentelemetry');
    return [join(project, 'shop')];
  }

  async function inJava(project: string): Promise<string[]> {
    shops.save('java/src/main/java/Order.java', block(guide('fencing-java'), 'java'));
    await run(project, 'sh', '-ec', installation('java'));
    return buildMavenProject(project, block(readme('java'), 'xml') + POSTGRESQL, 'Order');
  }

  it.for([
    ['go', inGo],
    ['java', inJava],
  ] as const)('in %s makes a fenced write', async ([language, build], { onTestFinished }) => {
    const command = await build(join(shops.directory, language));
    const shop = await shops.open('etcd', onTestFinished);
    const order = shop.start(command);
    await order.until(() => order.exitCode !== undefined);
    expect(order.exitCode, order.output).toBe(0);
    expect([await shop.books(), await shop.heldTokens()]).toEqual([999, []]);
  });
});
