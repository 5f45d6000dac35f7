import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { JVM_FLAGS } from '../../support/java.ts';
import { run } from '../../support/tarballs.ts';

/** Builds a user's project with these dependencies, and returns the command that runs `main`. */
export async function buildMavenProject(
  project: string,
  dependencies: string,
  main: string,
): Promise<string[]> {
  const pom = `<project>
    <modelVersion>4.0.0</modelVersion>
    <groupId>shop</groupId><artifactId>shop</artifactId><version>1</version>
    <properties>
      <maven.compiler.release>25</maven.compiler.release>
    </properties>
    <dependencies>${dependencies}</dependencies>
  </project>`;
  writeFileSync(join(project, 'pom.xml'), pom);
  await run(project, 'mvn', '-q', '-B', 'compile', 'dependency:copy-dependencies');
  const [classes, jars] = [join(project, 'target/classes'), join(project, 'target/dependency')];
  expect(readdirSync(jars).join()).not.toContain('opentelemetry');
  return ['java', ...JVM_FLAGS, '-cp', `${classes}:${jars}/*`, main];
}
